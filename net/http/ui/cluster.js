// The members of the cluster and their health.

import { get, request } from "./api.js";
import { badge, element, number, table } from "./dom.js";

const PROBLEMS = {
  unreachable: "Unreachable",
  denied: "Refuses this account",
  no_leader: "Has no leader",
  disk_full: "Disk full",
  disk_stalled: "Disk stalled",
  behind: "Catching up",
  states_differ: "States differ",
};

export async function loadCluster(signal) {
  const [cluster, ready] = await Promise.all([
    get("cluster", {}, signal),
    request("readyz", signal),
  ]);
  const lines = (await ready.text()).trim().split("\n");
  return { ...cluster, notReady: ready.ok ? [] : lines.map((line) => line.split(/: (.*)/)) };
}

// Why the cluster cannot serve current data, or undefined.
export function outage({ leader, node, quorum_margin }) {
  if (leader === null) return `The cluster has no leader, or ${node} cannot reach it.`;
  if (quorum_margin < 0) return `${node} cannot confirm that a majority follows ${leader}.`;
}

function health({ problems, status }) {
  if (problems.length > 0) return problems.map((one) => [badge("bad", PROBLEMS[one] ?? one), " "]);
  return status.short_of ? badge("warn", `Low on ${status.short_of}`) : badge("good", "Ready");
}

function memberRow(member) {
  return [
    element("strong", {}, member.node),
    member.voter ? member.status?.role ?? "–" : "learner",
    element("code", {}, member.client_address),
    number(member.status?.applied),
    number(member.lag),
    health(member),
  ];
}

function figure(id, label, content, tone = "") {
  return element("div", {}, element("dt", {}, label), element("dd", { id, class: tone }, content));
}

export function drawCluster({ leader, members, quorum_margin: margin }) {
  const status = members.find((member) => member.node === leader)?.status;
  return [
    element("dl", { class: "figures" },
      figure("leader", "Leader", leader ?? "None", leader ? "" : "bad"),
      figure("margin", "Quorum margin", margin, ["bad", "warn", "good"][Math.sign(margin) + 1]),
      figure("name-count", "Names", number(status?.registrations)),
      figure("session-count", "Sessions", number(status?.sessions))),
    table(["Member", "Role", "Address", "Applied", "Lag (entries)", "Health"],
      members.map(memberRow), "This node has not joined a cluster yet."),
  ];
}
