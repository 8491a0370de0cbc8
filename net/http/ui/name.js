// One name: its holders, its queue and its timeline.

import { get, sameText } from "./api.js";
import {
  PAGE_SIZE, button, controls, element, heading, holder, link, note, pagedTable, table, text, time,
  value,
} from "./dom.js";

const CAUSES = {
  released: "released the name",
  exited: "exited, which released the name",
  disconnected: "lost the name: its connection closed",
  expired: "lost the name: its lease expired",
  evicted: "lost the name: another client removed it",
};

const processOf = ({ session, process }) =>
  `session ${session}` + (process ? `, process ${process}` : "");
const identify = (registration) => [holder(registration), note(processOf(registration))];

function describe({ event, cause, reason, registration }) {
  if (event === "registered") return "acquired the name";
  if (event === "updated") return ["now has the value ", value(registration.value)];
  return CAUSES[cause] ?? `lost the name (${reason})`;
}

function timelineEntry(change) {
  const when = change.time_ms === null ? "Time unknown" : time(change.time_ms);
  return element("li", { class: change.event },
    element("strong", {}, holder(change.registration)), " ", describe(change),
    note(`${when} · revision ${change.revision} · ${processOf(change.registration)}`));
}

function timeline(route, history) {
  if (history instanceof Error) return note(`The history is not available: ${history.message}.`);
  const since = history.kept_since_ms === null ? "" : ` (${time(history.kept_since_ms)})`;
  return [
    history.changes.length === 0 && note("This name has no recent changes."),
    element("ol", { class: "timeline" }, history.changes.map(timelineEntry)),
    note(`The history on ${history.node} reaches back to revision ${history.kept_after + 1}${since}.`),
    controls(
      route.from && button({ ...route, from: undefined }, "Newest"),
      history.next_from && button({ ...route, from: history.next_from }, "Older", "next")),
  ];
}

function holders({ registry, key }, page) {
  const rows = page.registrations
    .filter((one) => sameText(one.key, key))
    .map(({ registration: one }) => [identify(one), value(one.value), one.revision]);
  const more = page.next !== null && rows.length === page.registrations.length;
  return [
    table(["Holder", "Value", "Fencing token"], rows, "Nobody holds this name."),
    controls(more && button({ registry, prefix: key }, "All holders")),
  ];
}

function waiters(route, queue) {
  if (queue instanceof Error) return note(`The queue is not available: ${queue.message}.`);
  return pagedTable(route, ["Position", "Waiter", "Value"], [...queue.waiting.entries()],
    ([index, one]) => [index + 1, identify(one), value(one.value)], "Nobody is waiting.");
}

// A denial or an outage concerns the whole page. Any other error replaces only its own section.
function showInPlace(error) {
  if ([401, 403, 503].includes(error.status)) throw error;
  return error;
}

export const nameView = {
  title: ({ registry, key }) =>
    [link({}, "Registries"), " / ", link({ registry }, text(registry)), " / ", text(key)],
  async load({ registry, key, from }, signal) {
    // A lookup would return every holder of a duplicate name. A list has a limit, and begins with
    // the key that equals its prefix. It goes first, so that an outage blocks only one of the
    // browser's six connections.
    const page = await get("names", { registry, prefix: key, limit: PAGE_SIZE }, signal);
    const [queue, history] = await Promise.all([
      get("queue", { registry, key }, signal).catch(showInPlace),
      get("history", { registry, key, from, limit: PAGE_SIZE }, signal).catch(showInPlace),
    ]);
    return { page, queue, history, extraPauseMs: (queue.waiting?.length ?? 0) / 2 };
  },
  draw: (route, { page, queue, history }) =>
    element("div", { class: "columns" },
      element("div", {},
        heading("Held by"), element("div", { id: "holders" }, holders(route, page)),
        heading("Queue"), element("div", { id: "queue" }, waiters(route, queue))),
      element("div", { id: "timeline" }, heading("Timeline"), timeline(route, history))),
};
