// Tunes the heap for registryd, whose state consists of many small allocations.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_

namespace raregistry::tools {

// Call this first in main, before reading any input, because it may re-execute
// the program. Stop signals stay blocked meanwhile; see EndOnStopSignals.
void SetUpHeap(char** argv);

// Returns the free pages in the middle of the heap to the system, which free()
// never does. It skips amounts below 64 MiB, because it splits huge pages.
void GiveBackFreeHeap();

// Returns the free pages if they amount to 8 MiB, and stops the kernel from
// filling the gaps again to form huge pages, until ResumeHugePages.
void TrimIdleHeap();
void ResumeHugePages();

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_
