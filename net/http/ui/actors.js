// The actor types, and the number of active actors on each host of one type.

import { formatQuery, get, parseQuery } from "./api.js";
import {
  badge, button, controls, holder, link, note, number, pageOf, pagedTable, text,
} from "./dom.js";
import { TOTALS_COLUMNS, drawMessages, loadMessages, loadTotals, totalsCells } from "./messages.js";

// These are defined in registry/protocol/records.h.
const ACTOR_VALUE = "actor";
const HOSTS_SUFFIX = ".hosts";
const HOSTS_KEY = "host";

const PROBLEMS = {
  Stuck: "All of its handler threads hang, so it takes no new actors.",
  Failing: "Its actors fail to start.",
  Unused: "It is volatile, but the type has durable hosts.",
};

const PAGES_MAX = 20;
const LOOKUPS_MAX = 50;
const PAUSE_PER_NAME_MS = 0.5;

// The addresses of the sessions in the last update.
let knownAddresses = new Map();

const ifMissing = (fallback) => (error) => {
  if (error.status !== 404) throw error;
  return fallback;
};

async function holdersOf(registry, key, signal) {
  const found = await get("names", { registry, key }, signal).catch(ifMissing({}));
  return found.registrations ?? [];
}

async function loadTypes(route, signal) {
  const { registries } = await get("registries", {}, signal);
  const byName = new Map(registries.map((one) => [one.name, one]));
  const types = registries
    .map((type) => ({ ...type, hosts: byName.get(type.name + HOSTS_SUFFIX) }))
    .filter(({ kind, hosts }) => kind === "unique" && hosts?.kind === "duplicate");
  const { shown } = pageOf(route, types);
  const totals = await loadTotals(shown.map((type) => type.name), signal);
  shown.forEach((type, index) => (type.totals = totals[index]));
  return types;
}

// Groups the first actors of a type by session.
async function scanActors(registry, signal) {
  const names = [];
  let from;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await get("names", { registry, from }, signal);
    names.push(...page.registrations);
    from = page.next && parseQuery(page.next.split("?")[1]).from;
    if (!from) break;
  }
  const actors = names.filter((one) => one.registration.value === ACTOR_VALUE);
  const sessions = Map.groupBy(actors, (one) => one.registration.session);
  return { sessions, scanned: names.length, partial: Boolean(from) };
}

// Volatile actors belong to another session than their host's entry, with the same address. Only
// a lookup reports that address.
async function loadAddresses(registry, sessions, hosts, signal) {
  const addresses = new Map(hosts.map((one) => [one.session, one.host]));
  let lookups = 0;
  for (const [session, [{ key }]] of sessions) {
    if (addresses.has(session)) continue;
    if (knownAddresses.get(session)) {
      addresses.set(session, knownAddresses.get(session));
    } else if (hosts.some((one) => one.host) && lookups++ < LOOKUPS_MAX) {
      const [actor] = await holdersOf(registry, key, signal);
      if (actor?.session === session) addresses.set(session, actor.host);
    }
  }
  knownAddresses = addresses;
  return addresses;
}

const identityOf = ({ program, machine }) => formatQuery({ program, machine });

// An account without the `call` permission sees no addresses.
function findHost(hosts, actor) {
  return hosts.find((one) => one.session === actor.session) ?? hosts.find((one) =>
    actor.host ? one.host === actor.host : identityOf(one) === identityOf(actor));
}

// The words after the identity in a host entry; see raft/storage/FORMAT.md.
const marksOf = (entry) => text(entry.value).split(" ").slice(1);

function stateOf(entry, typeIsDurable) {
  const marks = marksOf(entry);
  if (typeIsDurable && marks.includes("volatile")) return "Unused";
  if (marks.includes("stuck")) return "Stuck";
  return marks.includes("failing") ? "Failing" : "Accepting";
}

async function loadHosts(type, signal) {
  const entries = await holdersOf(type + HOSTS_SUFFIX, HOSTS_KEY, signal);
  const { sessions, scanned, partial } = await scanActors(type, signal);
  const addresses = await loadAddresses(type, sessions, entries, signal);
  const durable = entries.some((entry) => marksOf(entry).includes("durable"));
  const hosts = entries.map((entry) => ({ ...entry, state: stateOf(entry, durable), count: 0 }));
  for (const [session, actors] of sessions) {
    const actor = { ...actors[0].registration, host: addresses.get(session) };
    const host = findHost(hosts, actor);
    if (host) host.count += actors.length;
    else hosts.push({ ...actor, state: "Leaving", count: actors.length });
  }
  const messages = await loadMessages(type, signal);
  const extraPauseMs = scanned * PAUSE_PER_NAME_MS + messages.pauseMs;
  return { hosts, scanned, partial, messages, extraPauseMs };
}

export const actorTypesView = {
  title: () => "Actor types",
  load: loadTypes,
  draw: (route, types) =>
    pagedTable(route, ["Type", "Hosts", "Active actors", ...TOTALS_COLUMNS], types,
      ({ name, hosts, registrations, totals }) => [
        link({ actors: name }, text(name)),
        number(hosts.registrations),
        number(registrations),
        ...totalsCells(totals),
      ],
      "No program has hosted actors yet."),
};

export const actorHostsView = {
  title: ({ actors }) => [link({ actors: "" }, "Actor types"), " / ", text(actors)],
  load: ({ actors }, signal) => loadHosts(actors, signal),
  draw(route, { hosts, scanned, partial, messages }) {
    const total = hosts.reduce((sum, host) => sum + host.count, 0);
    const toRow = (host) => [
      holder(host),
      text(host.host ?? "–"),
      host.state in PROBLEMS ? [badge("bad", host.state), note(PROBLEMS[host.state])] : host.state,
      number(host.count),
      total ? `${Math.round((100 * host.count) / total)} %` : "–",
    ];
    return [
      partial && note(`Only the first ${number(scanned)} actors are counted.`),
      pagedTable(route, ["Host", "Address", "State", "Active actors", "Share"], hosts, toRow,
        "No program hosts this type."),
      controls(
        button({ registry: route.actors }, "List the actors"),
        button({ registry: route.actors, records: "" }, "Records")),
      drawMessages(messages),
    ];
  },
};
