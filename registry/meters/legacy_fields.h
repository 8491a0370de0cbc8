// FORMAT: release 1.6 lacks NodeReport.hostless_types, and lists each such type
// as a Host without a session. Only this file knows that.
#ifndef RAREGISTRY_REGISTRY_METERS_LEGACY_FIELDS_H_
#define RAREGISTRY_REGISTRY_METERS_LEGACY_FIELDS_H_

#include <algorithm>
#include <string>

#include "raregistry/registry/meters/top.pb.h"

namespace raregistry::registry {

inline void WriteLegacyFields(top::NodeReport* report) {
  for (const std::string& type : report->hostless_types()) {
    report->add_hosts()->set_type(type);
  }
}

inline void ReadLegacyFields(top::NodeReport* report) {
  const auto is_type = [](const top::Host& host) {
    return host.session() == 0;
  };
  auto& hosts = *report->mutable_hosts();
  if (report->hostless_types().empty()) {
    for (const top::Host& host : hosts) {
      if (is_type(host)) report->add_hostless_types(host.type());
    }
  }
  hosts.erase(std::remove_if(hosts.begin(), hosts.end(), is_type), hosts.end());
}

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_METERS_LEGACY_FIELDS_H_
