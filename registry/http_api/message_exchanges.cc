#include "registry/http_api/message_exchanges.h"

#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "registry/http_api/request.h"
#include "registry/http_api/write_exchange.h"
#include "registry/text/message_text.h"

namespace raregistry::registry {
namespace {

class MessagesRead final : public ReadExchange {
 public:
  MessagesRead(ReadQuery asked, ListMessages list)
      : ReadExchange(std::move(asked)), list_(std::move(list)) {
    Read(list_);
  }

 private:
  std::optional<HttpResponse> OnReply(const ReadReply& reply,
                                      raft::Time) override {
    if (reply.error != Error::kOk) {
      return RespondWithError(reply);
    }
    const MessagePage page = reply.messages.value_or(MessagePage());
    return Respond([&](JsonWriter* json) {
      json->Key("registry").Text(list_.registry);
      json->Key("revision").Unsigned(reply.revision.value());
      WriteMessageTotalsFields(page, json);
      json->Key("messages").BeginArray();
      for (size_t i = 0; i < page.messages.size(); ++i) {
        WriteListedMessage(reply.keys[i], page.messages[i], page.now, json);
      }
      json->EndArray();
      json->Key("next");
      page.next.has_value() ? json->Text(PathAfter(*page.next)) : json->Null();
    });
  }

  std::string PathAfter(const MessagePlace& last) const {
    std::string path =
        absl::StrCat("/v1/messages/", PercentEncoded(list_.registry),
                     "?after=", last.id.value(), ",", PercentEncoded(last.key));
    if (const std::optional<std::string>& key = query().key) {
      absl::StrAppend(&path, "&key=", PercentEncoded(*key));
    }
    path += RepeatedParameters(list_.limit);
    return list_.failing ? path + "&failing" : path;
  }

  const ListMessages list_;
};

class MessageSendExchange final : public WriteExchange {
 public:
  MessageSendExchange(SendToActor send,
                      const std::optional<CallIdentity>& identity)
      : send_(std::move(send)),
        repeat_(identity.has_value() && identity->call.repeat) {
    if (!identity.has_value()) {
      // All clients share the node's session. In its queue, one client's
      // failing message would block the messages of the others.
      send_.unordered = true;
      Call(Operation(send_));
      return;
    }
    send_.session = identity->call.session;
    Call(Operation(ActFor{.nonce = identity->session_name,
                          .sequence = identity->call.sequence,
                          .what = send_}));
  }

 private:
  Outcome OnReply(const CallResult& result, raft::Time) override {
    const auto& reply = std::get<CommandReply>(result);
    // A response that was stored below cluster version 6 is returned for any
    // request. Only that of an update can be told apart, by its `current`.
    if (reply.detail == kSequenceReused || reply.current.has_value()) {
      return Fail(Error::kConflict, "sequence");
    }
    if (reply.error != Error::kOk) {
      NoteRefusal(reply.error);
      return Fail(reply);
    }
    JsonWriter json;
    WriteMessageSent(send_, reply.revision, &json);
    return JsonResponse(&json);
  }

  bool OnFailure(const Failure& failure, raft::Time) override {
    NoteRefusal(failure.error);
    return false;
  }

  // An earlier attempt may have stored the message.
  void NoteRefusal(Error error) {
    if (repeat_ && ErrorOfRepeat(error) == Error::kOutcomeUnknown) {
      MarkChanged();
    }
  }

  SendToActor send_;
  const bool repeat_;
};

class MessageCancelExchange final : public WriteExchange {
 public:
  MessageCancelExchange(std::string type, MessagePlace message)
      : type_(std::move(type)), message_(std::move(message)) {
    Call(Operation(ResolveMessages{
        .registry = type_, .messages = {message_}, .discard = true}));
  }

 private:
  Outcome OnReply(const CallResult& result, raft::Time) override {
    const auto& reply = std::get<CommandReply>(result);
    if (reply.error != Error::kOk) {
      return Fail(reply);
    }
    // Unlike a name that is already gone, this is an error: the message may
    // have taken effect.
    if (reply.removed == 0) {
      return Fail(Error::kNotFound, kMessageGone);
    }
    JsonWriter json;
    json.BeginObject();
    json.Key("registry").Text(type_);
    json.Key("key").Text(message_.key);
    json.Key("id").Text(std::to_string(message_.id.value()));
    json.Key("revision").Unsigned(reply.revision.value());
    json.EndObject();
    return JsonResponse(&json);
  }

  const std::string type_;
  const MessagePlace message_;
};

}  // namespace

std::unique_ptr<HttpExchange> NewMessagesRead(ReadQuery query,
                                              ListMessages list) {
  return std::make_unique<MessagesRead>(std::move(query), std::move(list));
}

std::unique_ptr<HttpExchange> NewMessageSend(
    SendToActor send, const std::optional<CallIdentity>& identity) {
  return std::make_unique<MessageSendExchange>(std::move(send), identity);
}

std::unique_ptr<HttpExchange> NewMessageCancel(std::string type,
                                               MessagePlace message) {
  return std::make_unique<MessageCancelExchange>(std::move(type),
                                                 std::move(message));
}

}  // namespace raregistry::registry
