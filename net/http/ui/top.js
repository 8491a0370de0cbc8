// The warnings and notices of /v1/top, and its tables.

import { badge, duration, element, heading, note, number, table, text } from "./dom.js";

const ROWS_MAX = 10;
// For each kind. Further findings are folded away.
const FINDINGS_OPEN = 3;
const FINDINGS_MAX = 100;
// The worst first.
const SEVERITIES = [
  { severity: "critical", label: "Critical", tone: "bad" },
  { severity: "warning", label: "Warning", tone: "warn" },
  { severity: "notice", label: "Notice", tone: "info" },
];

const name = (words) => text(words || "–");

function age(micros) {
  if (!micros) return "–";
  const seconds = micros / 1e6;
  const units = [[86400, "d"], [3600, "h"], [60, "min"]];
  const [size, unit] = units.find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${number(Math.floor(seconds / size))} ${unit}`;
}

const rank = ({ severity }) => SEVERITIES.findIndex((one) => one.severity === severity);

export const worstTone = (top) =>
  top.warnings.some((one) => one.severity === "critical") ? "bad" : "warn";

// A remedy is the node's own text, so it alone may mark code with backticks.
const withCode = (words) =>
  words.split("`").map((part, index) => (index % 2 ? element("code", {}, part) : part));

function drawKind(findings) {
  const { kind, remedy } = findings[0];
  const { label, tone } = SEVERITIES[rank(findings[0])];
  const sentences = findings.slice(0, FINDINGS_MAX).map((one) => element("p", {}, text(one.text)));
  return element("div", { class: `finding ${tone}` },
    element("strong", {}, `${label}: ${kind}`),
    sentences.slice(0, FINDINGS_OPEN),
    findings.length > FINDINGS_OPEN && element("details", {},
      element("summary", {}, `${number(findings.length - FINDINGS_OPEN)} more`),
      sentences.slice(FINDINGS_OPEN),
      findings.length > FINDINGS_MAX && note("/v1/top lists the rest.")),
    remedy && note("Remedy: ", withCode(remedy)));
}

// The sort is stable, so within a severity, causes still precede their symptoms.
export function drawFindings(findings = []) {
  const kinds = new Map(findings.map((one) => [one.kind, []]));
  for (const one of findings) kinds.get(one.kind).push(one);
  return [...kinds.values()].sort(([a], [b]) => rank(a) - rank(b)).map(drawKind);
}

const nodeRow = (node) => [
  node.node,
  node.state === "ok" ? number(node.requests_per_second) : node.state,
  number(node.refused_per_second),
  number(node.failed_per_second),
  age(node.age_us),
];

const hostRow = (host) => [
  name(host.host),
  name(host.type),
  host.state === "ok" ? number(host.calls_per_second) : host.state,
  number(host.refused_per_second),
  number(host.failed_per_second),
  age(host.age_us),
];

const keyRow = (key) => [
  element("code", {}, `${text(key.type)}/${text(key.key)}`),
  name(key.method),
  number(key.calls_per_second),
  key.running_us ? badge("bad", `Hung for ${duration(key.running_us)}`) : duration(key.handler_us),
  name(key.caller),
];

const clientRow = (client) => [
  name(client.client),
  name(client.account),
  client.node + (client.protocol === "http" ? " (HTTP)" : ""),
  number(client.requests_per_second),
];

const failureRow = (failure) => [
  name(failure.error),
  name(failure.caller),
  element("code", {}, name(failure.target)),
  number(failure.failed_per_second),
];

const queueRow = (queue) => [
  element("code", {}, `${text(queue.registry)}/${text(queue.key)}`),
  number(queue.waiters),
  name(queue.holder),
  age(queue.held_us),
];

export function drawBusiest(top) {
  const silent = top.nodes.filter((one) => one.state !== "ok").map((one) => one.node);
  const section = (list, title, columns, toRow, rowsMax = ROWS_MAX) => [
    heading(title),
    element("div", { id: `busiest-${list}` },
      table(columns, top[list].slice(0, rowsMax).map(toRow), "None reported.")),
    top[list].length > rowsMax && note(`Only the first ${rowsMax} are shown; /v1/top lists more.`),
  ];
  const ifAny = (list, ...rest) => top[list]?.length > 0 && section(list, ...rest);
  return [
    silent.length > 0 && note(`There is no data from ${silent.join(", ")}.`),
    section("nodes", "Nodes", ["Node", "Requests/s", "Refused/s", "Failed/s", "Age"],
      nodeRow, Infinity),
    top.detailed ? [
      ifAny("failures", "Failing calls", ["Error", "Caller", "Target", "Failed/s"],
        failureRow),
      ifAny("lock_queues", "Longest lock queues", ["Lock", "Waiters", "Holder", "Held at least"],
        queueRow),
      section("hosts", "Busiest hosts", ["Host", "Type", "Calls/s", "Refused/s", "Failed/s", "Age"],
        hostRow),
      section("keys", "Busiest keys", ["Key", "Method", "Calls/s", "Handler", "Main caller"], keyRow),
      section("clients", "Busiest clients", ["Client", "Account", "Node", "Requests/s"], clientRow),
    ] : note("Listing the busiest hosts, keys and clients needs the cluster permission. ",
      "Open Sessions to sign in."),
  ];
}
