// The sessions grouped by program, and the sessions of one program.

import { get } from "./api.js";
import { button, controls, link, note, number, pagedTable, text } from "./dom.js";

// The API returns all sessions at once, so a longer list is read only on request.
const UNASKED_MAX = 20000;
const MACHINES_SHOWN = 3;

// Clients append their process ID to the program name by default, as in "worker[4711]".
const programOf = (session) => text(session.program ?? "(unnamed)").replace(/\[\d+\]$/, "");

function programRow(route, [program, sessions]) {
  const machines = [...new Set(sessions.map((one) => text(one.machine ?? "")))].filter(Boolean);
  const others = machines.length - MACHINES_SHOWN;
  return [
    link({ ...route, program, page: undefined }, program),
    number(sessions.length),
    number(sessions.reduce((sum, one) => sum + one.registrations, 0)),
    [machines.slice(0, MACHINES_SHOWN).join(", ") || "–", others > 0 && ` and ${others} more`],
  ];
}

function sessionRow({ session, program, machine, ttl_ms, registrations }) {
  const lease = ttl_ms ? `${ttl_ms / 1000} s` : "permanent";
  return [session, text(program ?? "–"), text(machine ?? "–"), lease, number(registrations)];
}

export const sessionsView = {
  title: ({ sessions, program }) => program === undefined
    ? "Sessions by program"
    : [link({ sessions }, "Sessions"), " / ", text(program)],
  async load(route, signal) {
    const count = (await get("status", {}, signal)).sessions;
    if (count > UNASKED_MAX && route.sessions !== "all") return { count };
    const { sessions } = await get("sessions", {}, signal);
    return { programs: Map.groupBy(sessions, programOf), extraPauseMs: sessions.length / 2 };
  },
  draw(route, { count, programs }) {
    if (!programs) {
      return [
        note(`Listing all ${number(count)} sessions puts load on the cluster.`),
        controls(button({ ...route, sessions: "all" }, "List them")),
      ];
    }
    if (route.program !== undefined) {
      return pagedTable(route, ["Session", "Program", "Machine", "Lease", "Names"],
        programs.get(route.program) ?? [], sessionRow, "This program has no sessions.");
    }
    const sorted = [...programs].sort(([a], [b]) => a.localeCompare(b));
    return pagedTable(route, ["Program", "Sessions", "Names", "Machines"], sorted,
      (group) => programRow(route, group), "There are no sessions.");
  },
};
