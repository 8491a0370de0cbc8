// Runs a program's callbacks on library threads and catches their exceptions,
// so that an exception ends only that call.
#ifndef RAREGISTRY_NET_LIBRARY_GUARDED_H_
#define RAREGISTRY_NET_LIBRARY_GUARDED_H_

#include <functional>
#include <string>

#include "net/library/result.h"

namespace raregistry {
inline namespace v1 {
namespace internal {

// `what` is the API call that received the callback, such as "Watch", and
// `about` is its name. Exceptions are passed to `report`.
void CallGuarded(const char* what, const NameText& about,
                 const std::function<void(const Answer&)>& report,
                 const std::function<void()>& function);

// Describes the current exception. Call it inside a catch block.
std::string WhatWasThrown();

// Describes a callback, for messages.
std::string FunctionText(const char* what, const NameText& about);

}  // namespace internal
}  // namespace v1
}  // namespace raregistry

#endif  // RAREGISTRY_NET_LIBRARY_GUARDED_H_
