// HttpClient: a simulated program that uses the cluster over HTTP, through any
// node. It has one named session at a time, holds names by connections alone,
// waits for names, and follows a registry as a stream.
#ifndef RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CLIENT_H_
#define RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CLIENT_H_

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "sim/clients/simulated_client.h"
#include "sim/workloads/http/client_session.h"
#include "sim/workloads/http/http_caller.h"
#include "sim/workloads/http/http_context.h"
#include "sim/workloads/http/record_workload.h"
#include "sim/workloads/http/stream_reader.h"
#include "sim/world/turns.h"

namespace raregistry::sim {

class HttpClient : public FaultyClient {
 public:
  HttpClient(HttpContext* http, Process process);

  void Start() override;
  void OnNetworkInput(NetworkInput) override {}  // It has only HttpNetwork.
  void OnEvent(const SimEvent& event) override;
  // It gives up all its names, and keeps only its stream.
  void Rest() override;
  void AddBeliefs(std::vector<Belief>* beliefs) const override;
  Finding Unsettled() override;
  void Count(Counters* counters) const override;
  void Crash(bool power, int64_t down_us) override;
  void Pause(int64_t length_us) override;

 private:
  void RunTurn();
  void Act(uint64_t action);
  void HoldWithoutSession(Draws* draws);
  void WaitForName(Draws* draws);
  void NewReader(Draws* draws);
  void ConnectReader();
  void OnStreamPart(std::string_view bytes);
  int64_t NewValue();

  HttpContext* const http_;
  ClientContext* const context_;
  const Process process_;
  Turns turns_;
  HttpCaller caller_;
  RecordWorkload records_{&caller_, process_};
  bool up_ = false;
  bool rests_ = false;
  raft::Time now_;
  uint64_t actions_ = 0;
  uint64_t due_action_ = 0;
  uint64_t sessions_ = 0;
  uint64_t parts_ = 0;
  int64_t values_ = 0;
  std::optional<ClientSession> session_;
  HttpConnection hold_;  // Without a named session.
  std::optional<StreamReader> reader_;
  HttpConnection stream_;
  uint64_t page_size_ = 1;
  raft::Time reconnect_at_ = raft::Time::Never();
  SessionCounts session_counts_;
  StreamCounts stream_counts_;
};

}  // namespace raregistry::sim

#endif  // RAREGISTRY_SIM_WORKLOADS_HTTP_HTTP_CLIENT_H_
