#!/usr/bin/env bash
# The library has no code that looks into a struct that may grow: only a program's
# own object files may make or read Options, Registration, Error and Value. (An
# inline function that both had would be one for both, with the layout of either.)
set -euo pipefail

defined="$(nm -C --defined-only "$@")"
if ! grep -q 'raregistry::v1::internal::Open(' <<<"$defined"; then
  echo "the archive of the library was not given"
  exit 1
fi
classes='Member|MemberOptions|Options|Message|Change|Registration|Error|Refusal|Value|Result<[^(]*>|MemberInfo|StopSignals|Held|View|MonitorHandle|Client|[A-Za-z]*Registry'
classes+='|AnyServer|ServerFactory|ServerSpec|ServerStart|ServerStop'
classes+='|Actors|ActorHost|ActorContext|ActorType<[^(]*>|HostOptions|Outgoing|WriteContext|Record|Records|Subscription<[^(]*>'
if grep -E " raregistry::v1::($classes)::" <<<"$defined"; then
  echo "the library defines what belongs to programs (see above)"
  exit 1
fi
