// The totals and the failing messages of an actor type. They need the `write` permission.

import { get, getIfAllowed, parseQuery } from "./api.js";
import { PAGE_SIZE, badge, heading, note, number, table, text, time, value } from "./dom.js";

const PAGES_MAX = 20;
const PAUSE_PER_PAGE_MS = 250;
const NO_MESSAGES = { pending: 0, failing: 0, parked: 0, bytes: 0, longest_wait_ms: 0 };

export const TOTALS_COLUMNS = ["Messages", "Failing", "Parked", "Bytes", "Longest wait"];

// Returns the totals of each type, or undefined for a type whose messages cannot be read.
export async function loadTotals(types, signal) {
  const { counters } = await get("status", {}, signal);
  if (!counters.messages) return types.map(() => NO_MESSAGES);
  return Promise.all(types.map(async (registry) => {
    const page = await getIfAllowed("messages", { registry, limit: 1 }, signal).catch((error) => {
      if (error.status !== 404) throw error;
    });
    return page?.totals;
  }));
}

// A page can be empty, because a node examines only a limited number of messages for it.
export async function loadMessages(registry, signal) {
  const [totals] = await loadTotals([registry], signal);
  const wanted = Math.min(PAGE_SIZE, totals ? totals.failing + totals.parked : 0);
  const failing = [];
  let after;
  let pages = 0;
  while (failing.length < wanted && pages < PAGES_MAX && (pages === 0 || after)) {
    const limit = PAGE_SIZE - failing.length;
    const page = await get("messages", { registry, after, limit, failing: true }, signal);
    failing.push(...page.messages);
    after = page.next && parseQuery(page.next.split("?")[1]).after;
    pages++;
  }
  return { totals, failing, pauseMs: pages * PAUSE_PER_PAGE_MS };
}

export function totalsCells(totals) {
  if (!totals) return TOTALS_COLUMNS.map(() => "–");
  const alarming = (tone, count) => (count ? badge(tone, number(count)) : "0");
  return [
    number(totals.pending),
    alarming("warn", totals.failing),
    alarming("bad", totals.parked),
    number(totals.bytes),
    `${number(Math.round(totals.longest_wait_ms / 100) / 10)} s`,
  ];
}

function failingRow({ key, id, method, state, due_ms, failures, interruptions, last_error }) {
  const times = interruptions === 1 ? "once" : `${interruptions} times`;
  return [
    text(key),
    id,
    text(method),
    badge(state === "parked" ? "bad" : "warn", state),
    due_ms === null ? "–" : time(due_ms),
    number(failures),
    [
      interruptions > 0 && note(`It crashed or lost its host ${times}.`),
      last_error !== "" && value(last_error),
    ],
  ];
}

export function drawMessages({ totals, failing }) {
  if (!totals) return note("Showing messages needs the write permission for this type.");
  if (totals.pending === 0) return false;
  const count = totals.failing + totals.parked;
  return [
    heading("Messages and timers"),
    table(TOTALS_COLUMNS, [totalsCells(totals)]),
    totals.sent_in_future > 0 &&
      note(`The cluster's clock was ahead when ${number(totals.sent_in_future)} of them were sent, ` +
        "so they will run late. To restart their delays, run registryctl messages reschedule."),
    failing.length > 0 && [
      heading("Failing messages"),
      table(["Key", "ID", "Method", "State", "Next attempt", "Failures", "Error"],
        failing.map(failingRow)),
    ],
    failing.length < count &&
      note(`To see all ${number(count)} failing and parked messages, run registryctl messages list.`),
  ];
}
