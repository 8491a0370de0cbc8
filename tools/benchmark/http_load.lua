-- A wrk script that looks up or registers names, and prints the result as loadgen does.
-- Arguments: lookup|register, number of imported names, session, size of a value.
local template, names
local sent = 0

function init(args)
  if args[1] == "lookup" then
    names = tonumber(args[2])
    template = wrk.format("GET", wrk.path .. "service-%016d")
  else
    local path = wrk.path .. args[3] .. "-%d?session=" .. args[3]
    template = wrk.format("PUT", path, nil, string.rep("v", tonumber(args[4])))
  end
end

function request()
  sent = sent + 1
  return template:format(names and math.random(0, names - 1) or sent)
end

function done(summary, latency)
  local errors = summary.errors
  print(string.format(
    '{"answered":%d,"elapsed_ms":%d,"per_second":%f,"latency_us":{"p50":%d,"p99":%d},' ..
    '"errors":{"http_status":%d,"socket":%d}}',
    summary.requests, summary.duration / 1000, summary.requests * 1e6 / summary.duration,
    latency:percentile(50), latency:percentile(99),
    errors.status, errors.connect + errors.read + errors.write + errors.timeout))
end
