#include "tools/debugger/page/program_calls.h"

namespace raregistry::tools {

void ProgramCalls::Add(const RunObserver::ProgramCall& call) {
  calls_.push_back(call);
  if (calls_.size() <= kPageCallsMax) return;
  calls_.pop_front();
  ++omitted_;
}

void ProgramCalls::Write(raft::Time begin, registry::JsonWriter* json) const {
  json->Key("omitted_calls").Unsigned(omitted_);
  json->Key("program_calls").BeginArray();
  for (const RunObserver::ProgramCall& call : calls_) {
    json->BeginArray();
    json->Text(call.program);
    json->Number((call.start - begin).value());
    json->Number((call.end - call.start).value());
    json->Text(call.text);
    json->Text(call.result);
    json->Bool(call.ok);
    json->EndArray();
  }
  json->EndArray();
}

}  // namespace raregistry::tools
