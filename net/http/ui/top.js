// The warnings of /v1/top, and the busiest hosts, keys and clients.

import { badge, duration, element, heading, note, number, table, text, warning } from "./dom.js";

const ROWS_MAX = 10;

const name = (words) => text(words || "–");

export const countWarnings = (top) => top.warnings.length + top.warnings_omitted;

export const drawWarnings = ({ warnings, warnings_omitted: omitted }) => [
  warnings.map((one) => warning(`${one.kind}: ${text(one.text)}`)),
  omitted > 0 && warning(`Further warnings: ${number(omitted)}.`),
];

const hostRow = (host) => [
  name(host.host),
  name(host.type),
  host.state === "ok" ? number(host.calls_per_second) : host.state,
  number(host.refused_per_second),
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

export function drawBusiest(top) {
  const silent = top.nodes.filter((one) => one.state !== "ok").map((one) => one.node);
  const ranking = (list, columns, toRow) => [
    heading(`Busiest ${list}`),
    element("div", { id: `busiest-${list}` },
      table(columns, top[list].slice(0, ROWS_MAX).map(toRow), "None reported.")),
  ];
  return [
    silent.length > 0 && note(`There is no data from ${silent.join(", ")}.`),
    top.detailed ? [
      ranking("hosts", ["Host", "Type", "Calls/s", "Refused/s"], hostRow),
      ranking("keys", ["Key", "Method", "Calls/s", "Handler", "Main caller"], keyRow),
      ranking("clients", ["Client", "Account", "Node", "Requests/s"], clientRow),
    ] : note("Listing the busiest hosts, keys and clients needs the cluster permission. ",
      "Open Sessions to sign in."),
  ];
}
