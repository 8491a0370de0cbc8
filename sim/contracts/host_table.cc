#include "sim/contracts/host_table.h"

#include <algorithm>
#include <variant>

namespace raregistry::sim {

bool HostTable::Host::Serves(const std::string& type,
                             const std::string& method) const {
  return settings.type == type && accepts && has_room &&
         std::ranges::count(settings.methods, method) > 0;
}

bool HostTable::OnStep(Process process, const registry::ActorsOptions& options,
                       raft::Time now, const registry::ProgramEvent& event,
                       const registry::ProgramEffects& effects) {
  if (const auto* added = std::get_if<registry::HostActors>(&event)) {
    const bool tiny =
        std::min(options.batch_items, options.batch_bytes) < SIZE_MAX;
    hosts_[{process, added->host}] = {
        process, *added, tiny ? options.confirm_interval.value() : 0};
  } else if (const auto* seen = std::get_if<registry::HandlersSeen>(&event);
             seen != nullptr && hosts_.contains({process, seen->host})) {
    OnHandlersSeen(&hosts_.at({process, seen->host}), *seen, now);
  } else if (const auto* got =
                 std::get_if<registry::ActorRequestReceived>(&event)) {
    const registry::ActorHeader& header = *got->request.actor;
    if (header.retry && !header.activate.empty()) {
      refused_at_[header.activate] = calm_->now();
    }
  } else if (const auto* run = std::get_if<registry::BatchRun>(&event)) {
    for (auto& [id, host] : hosts_) {
      if (id.first == process) {
        OnBatchRun(&host, *run);
      }
    }
  }
  bool stopped = false;
  for (const registry::ProgramEffect& effect : effects) {
    if (const auto* batch = std::get_if<registry::RunBatch>(&effect)) {
      Host& host = hosts_.at({process, batch->host});
      Batch& added = host.batches[batch->activation] = {batch->key, {}};
      ++types_[host.settings.type].actors[batch->key].batches;
      if (batch->first) {
        EndLastResort(host.settings.type, batch->key);
      }
      if (batch->first && host.settings.delivery_threads == 0 &&
          refused_at_.contains(batch->key) &&
          calm_->now() - RefusedAt(batch->key) < kSecond) {
        host.last_resorts[batch->key] = batch->activation;
      }
      for (const registry::ActorRequest& request : batch->requests) {
        added.methods.push_back(request.method);
      }
    } else if (const auto* stop = std::get_if<registry::RunStop>(&effect);
               stop != nullptr && hosts_.contains({process, stop->host})) {
      OnStop(&hosts_.at({process, stop->host}), *stop);
    } else if (const auto* changed =
                   std::get_if<registry::ActorHostChanged>(&effect)) {
      Host& host = hosts_.at({process, changed->host});
      host.accepts = changed->state == registry::ActorHostState::kAccepting;
      host.changed_at = calm_->now();
      stopped |= !host.accepts;
      if (changed->state == registry::ActorHostState::kDrained &&
          host.batches.empty()) {
        hosts_.erase({process, changed->host});
      }
    }
  }
  return stopped;
}

// An activation whose first batch was recalled ends without a RunStop.
void HostTable::EndLastResort(const std::string& type, const std::string& key) {
  for (auto& [id, host] : hosts_) {
    if (host.settings.type == type) {
      host.last_resorts.erase(key);
    }
  }
}

void HostTable::OnHandlersSeen(Host* host, const registry::HandlersSeen& seen,
                               raft::Time now) {
  for (const registry::RunningHandler& handler : seen.running) {
    const auto batch = host->batches.find(handler.activation);
    if (batch != host->batches.end()) {
      batch->second.running_us = (now - handler.since).value();
    }
  }
}

void HostTable::OnStop(Host* host, const registry::RunStop& stop) {
  std::erase_if(host->last_resorts, [&stop](const auto& one) {
    return one.second == stop.activation;
  });
  if (stop.reason == registry::ActorStopReason::kRebalance ||
      stop.reason == registry::ActorStopReason::kShutdown) {
    auto& at = types_[host->settings.type].actors[stop.key].moved_at;
    at = {at.second, calm_->now()};
  }
}

void HostTable::OnBatchRun(Host* host, const registry::BatchRun& run) {
  const auto batch = host->batches.extract(run.activation);
  if (batch.empty()) {
    return;
  }
  Type& type = types_[host->settings.type];
  Actor& actor = type.actors[batch.mapped().key];
  --actor.batches;
  if (!run.recalled) {
    actor.busy_at = calm_->now();
  }
  if (run.broken.has_value()) {
    actor.broken_at = calm_->now();
  }
  for (size_t i = 0; calm_->begun() && i < run.results.size(); ++i) {
    const std::string& method = batch.mapped().methods.at(i);
    const int64_t us = run.results[i].took.value();
    actor.run_us[method] = us;
    if (run.results[i].failed()) {
      actor.threw_at = calm_->now();
    }
    int64_t& average = type.run_us.try_emplace(method, us).first->second;
    average = (7 * average + us) / 8;
  }
}

bool HostTable::SetActive(Process process, registry::ActorHostId id,
                          size_t actors) {
  Host& host = hosts_.at({process, id});
  const bool has_room = actors < host.settings.max_active;
  return std::exchange(host.has_room, has_room) && !has_room;
}

void HostTable::OnExit(Process process) {
  std::erase_if(hosts_, [&](const auto& entry) {
    if (entry.first.first != process) {
      return false;
    }
    for (const auto& [id, batch] : entry.second.batches) {
      --types_[entry.second.settings.type].actors[batch.key].batches;
    }
    return true;
  });
}

const HostTable::Actor* HostTable::Find(const std::string& type,
                                        const std::string& key) const {
  const auto found = types_.find(type);
  if (found == types_.end()) {
    return nullptr;
  }
  const auto actor = found->second.actors.find(key);
  return actor == found->second.actors.end() ? nullptr : &actor->second;
}

int64_t HostTable::RunTimeUs(const std::string& type, const std::string& key,
                             const std::string& method) const {
  const Actor* const actor = Find(type, key);
  if (actor != nullptr && actor->run_us.contains(method)) {
    return actor->run_us.at(method);
  }
  const auto found = types_.find(type);
  return found != types_.end() && found->second.run_us.contains(method)
             ? found->second.run_us.at(method)
             : 0;
}

Instant HostTable::BusyAt(const std::string& type,
                          const std::string& key) const {
  const Actor* const actor = Find(type, key);
  if (actor == nullptr) {
    return {};
  }
  return actor->batches > 0 ? calm_->now() : actor->busy_at;
}

bool HostTable::IsOnLastResort(const std::string& type,
                               const std::string& key) const {
  return std::ranges::any_of(hosts_, [&](const auto& one) {
    return one.second.settings.type == type &&
           one.second.last_resorts.contains(key);
  });
}

Instant HostTable::BrokenAt(const std::string& type,
                            const std::string& key) const {
  const Actor* const actor = Find(type, key);
  return actor == nullptr ? Instant() : actor->broken_at;
}

}  // namespace raregistry::sim
