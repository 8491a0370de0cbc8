#include "registry/calls/calls_codec.h"

#include <utility>

#include "google/protobuf/arena.h"
#include "raft/base/digest.h"
#include "raregistry/registry/calls/calls.pb.h"
#include "registry/protocol/shortage.h"
#include "registry/wire/proto_fields.h"

namespace raregistry::registry {
namespace {

// Keeps a message and its parts off the heap.
class StackArena {
 public:
  template <typename Wire>
  Wire& New() {
    return *Wire::default_instance().New(&arena_);
  }

 private:
  alignas(8) char block_[1024];
  google::protobuf::Arena arena_{block_, sizeof block_};
};

template <typename Wire>
bool Parse(std::string_view bytes, Wire* in) {
  return bytes.size() <= INT32_MAX &&
         in->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

// The usual messages need no generated object. That excludes requests to
// actors, refusals that name a shortage, and long texts.
template <typename Io>
void MapRequest(Io& io, proto_fields::Ref<Io, CallRequest> request,
                uint64_t& timeout_us) {
  proto_fields::FieldsFromOne(io, request.id, request.process.session,
                              request.process.local, request.text);
  io.Field(6, timeout_us);
}

template <typename Io>
void MapResponse(Io& io, proto_fields::Ref<Io, CallResponse> response) {
  proto_fields::FieldsFromOne(io, response.id, response.outcome, response.text);
}

bool IsKnownOutcome(uint32_t outcome) {
  return outcome >= static_cast<uint32_t>(CallOutcome::kReplied) &&
         outcome <= static_cast<uint32_t>(CallOutcome::kUnchanged);
}

}  // namespace

uint64_t DigestOfResponse(bool rejected, std::string_view text) {
  raft::Digest digest;
  digest.AddText(text);
  return (digest.value() << 2) + (rejected ? 2 : 1);
}

std::string EncodeCallsHello(const CallsHello& hello) {
  wire::CallsHello out;
  out.set_magic(kCallsMagic);
  out.set_version_min(hello.version_min);
  out.set_version_max(hello.version_max);
  out.set_cluster(hello.cluster.value());
  out.set_program(hello.program);
  out.set_connection(hello.connection);
  out.set_source(hello.source);
  return out.SerializeAsString();
}

std::string EncodeCallRequest(CallRequest request, std::string buffer) {
  if (!request.actor.has_value()) {
    proto_fields::Writer writer;
    auto timeout_us = static_cast<uint64_t>(request.timeout.value());
    MapRequest(writer, request, timeout_us);
    if (writer.ok()) {
      buffer = writer.view();
      return buffer;
    }
  }
  StackArena arena;
  auto& out = arena.New<wire::CallRequest>();
  out.set_id(request.id);
  out.set_session(request.process.session.value());
  out.set_process(request.process.local);
  out.set_text(std::move(request.text));
  out.set_timeout_us(request.timeout.value());
  if (request.actor.has_value()) {
    const ActorHeader& header = *request.actor;
    wire::ActorHeader* actor = out.mutable_actor();
    if (!header.activate.empty()) actor->set_activate(header.activate);
    actor->set_method(header.method);
    actor->set_retry(header.retry);
    actor->set_timeout_us(header.timeout.value());
    actor->set_founding(header.founding.value());
    actor->set_session(header.session.value());
    actor->set_slot(header.slot);
    actor->set_sequence(header.sequence.value());
    actor->set_round(header.round);
    actor->set_nested(header.nested);
    if (header.poll.has_value()) {
      actor->set_poll(true);
      actor->set_digest(header.poll->digest);
      actor->set_wait_us(header.poll->wait.value());
    }
  }
  out.SerializeToString(&buffer);
  return buffer;
}

std::string EncodeCallResponse(CallResponse response) {
  if (response.outcome != CallOutcome::kFull) {
    proto_fields::Writer writer;
    MapResponse(writer, response);
    if (writer.ok()) return std::string(writer.view());
  }
  StackArena arena;
  auto& out = arena.New<wire::CallResponse>();
  out.set_id(response.id);
  out.set_outcome(static_cast<uint32_t>(response.outcome));
  if (response.outcome == CallOutcome::kFull) {
    std::string_view text = response.text;
    out.set_short_of(static_cast<uint32_t>(TakeShortage(&text)));
    response.text.resize(text.size());
  }
  out.set_text(std::move(response.text));
  return out.SerializeAsString();
}

bool DecodeCallsHello(std::string_view bytes, CallsHello* hello) {
  wire::CallsHello in;
  if (!Parse(bytes, &in) || in.magic() != kCallsMagic ||
      in.version_min() > in.version_max()) {
    return false;
  }
  hello->version_min = in.version_min();
  hello->version_max = in.version_max();
  hello->cluster = raft::ClusterId(in.cluster());
  hello->program = std::move(*in.mutable_program());
  hello->connection = in.connection();
  hello->source = in.source();
  return true;
}

bool DecodeCallRequest(std::string_view bytes, CallRequest* request) {
  if (bytes.size() <= proto_fields::Writer::kCapacity) {
    proto_fields::Reader reader(bytes);
    uint64_t timeout_us = 0;
    *request = {};
    MapRequest(reader, *request, timeout_us);
    request->timeout = raft::Micros(static_cast<int64_t>(timeout_us));
    if (reader.done()) return true;
  }
  StackArena arena;
  auto& in = arena.New<wire::CallRequest>();
  if (!Parse(bytes, &in)) return false;
  request->id = in.id();
  request->process = {.session = SessionId(in.session()),
                      .local = in.process()};
  request->text = std::move(*in.mutable_text());
  request->timeout = raft::Micros(in.timeout_us());
  request->actor.reset();
  if (in.has_actor()) {
    const wire::ActorHeader& actor = in.actor();
    request->actor = ActorHeader{.activate = actor.activate(),
                                 .method = actor.method(),
                                 .retry = actor.retry(),
                                 .timeout = raft::Micros(actor.timeout_us()),
                                 .founding = raft::FoundingId(actor.founding()),
                                 .session = SessionId(actor.session()),
                                 .slot = actor.slot(),
                                 .sequence = Sequence(actor.sequence()),
                                 .round = actor.round(),
                                 .nested = actor.nested()};
    if (actor.poll()) {
      request->actor->poll = {actor.digest(), raft::Micros(actor.wait_us())};
    }
  }
  return true;
}

bool DecodeCallResponse(std::string_view bytes, CallResponse* response) {
  if (bytes.size() <= proto_fields::Writer::kCapacity) {
    proto_fields::Reader reader(bytes);
    *response = {.outcome = CallOutcome()};
    MapResponse(reader, *response);
    if (reader.done() && response->outcome != CallOutcome::kFull) {
      return IsKnownOutcome(static_cast<uint32_t>(response->outcome));
    }
  }
  StackArena arena;
  auto& in = arena.New<wire::CallResponse>();
  if (!Parse(bytes, &in) || !IsKnownOutcome(in.outcome())) return false;
  response->id = in.id();
  response->outcome = static_cast<CallOutcome>(in.outcome());
  response->text = std::move(*in.mutable_text());
  if (response->outcome == CallOutcome::kFull &&
      in.short_of() <= static_cast<uint32_t>(Shortage::kMemory)) {
    AppendShortage(static_cast<Shortage>(in.short_of()), &response->text);
  }
  return true;
}

}  // namespace raregistry::registry
