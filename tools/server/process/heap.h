// The heap of a program whose state is many small pieces.
#ifndef RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_
#define RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_

namespace raregistry::tools {

// First in main, before anything is read: may start the program anew, with the
// same arguments. Stop signals wait meanwhile, see EndOnStopSignals.
void SetUpHeap(char** argv);

// Gives the system the free pages in the middle of the heap, which free() never
// does. Does nothing for less than 64 MiB: it breaks huge pages up.
void GiveBackFreeHeap();

}  // namespace raregistry::tools

#endif  // RAREGISTRY_TOOLS_SERVER_PROCESS_HEAP_H_
