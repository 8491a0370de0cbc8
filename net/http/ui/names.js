// The list of registries, and one page of the names in a registry.

import { formatQuery, get, parseQuery } from "./api.js";
import {
  PAGE_SIZE, button, controls, holder, link, number, pagedTable, table, text, value,
} from "./dom.js";

export const registriesView = {
  title: () => "Registries",
  load: (route, signal) => get("registries", {}, signal),
  draw: (route, { registries }) =>
    pagedTable(route, ["Registry", "Kind", "Names"], registries,
      (one) => [link({ registry: one.name }, text(one.name)), one.kind, number(one.registrations)],
      "The cluster has no registries yet."),
};

// The API pages only forward, so this remembers the page that led to each page.
const previousPages = new Map();

export function pager({ registry, records, prefix, from }, nextPath, cursor = "from") {
  const current = { registry, records, prefix, from };
  const previous = previousPages.get(formatQuery(current));
  const next = nextPath && { ...current, from: parseQuery(nextPath.split("?")[1])[cursor] };
  if (next) previousPages.set(formatQuery(next), current);
  return controls(
    from && button({ registry, records, prefix }, "First"),
    previous && button(previous, "Previous", "prev"),
    next && button(next, "Next", "next"));
}

export const namesView = {
  searchable: true,
  whenDenied: "If the account may read only some keys, search for their prefix.",
  title: ({ registry }) => [link({}, "Registries"), " / ", text(registry)],
  load: ({ registry, prefix, from }, signal) =>
    get("names", { registry, prefix, from, limit: PAGE_SIZE }, signal),
  draw(route, page) {
    const rows = page.registrations.map(({ key, registration }) => [
      link({ registry: route.registry, key }, text(key) || "(empty key)"),
      holder(registration),
      value(registration.value),
      registration.revision,
    ]);
    const whenEmpty = route.prefix ? "No key begins with this prefix." : "There are no names here.";
    return [
      table(["Key", "Holder", "Value", "Fencing token"], rows, whenEmpty),
      pager(route, page.next),
      controls(button({ registry: route.registry, records: "", prefix: route.prefix }, "Records")),
    ];
  },
};
