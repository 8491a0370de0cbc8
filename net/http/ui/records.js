// One page of the records in a registry. Records need the `write` permission, so they have their
// own view, and an account that may only read names is never denied elsewhere.

import { get } from "./api.js";
import { PAGE_SIZE, link, table, text, value } from "./dom.js";
import { pager } from "./names.js";

const PAUSE_PER_CHARACTER_MS = 0.005;

export const recordsView = {
  searchable: true,
  whenDenied: "Reading records needs the write permission. " +
    "If the account may write only some keys, search for their prefix.",
  title: ({ registry }) =>
    [link({}, "Registries"), " / ", link({ registry }, text(registry)), " / Records"],
  async load({ registry, prefix, from }, signal) {
    const page = await get("records", { registry, prefix, after: from, limit: PAGE_SIZE }, signal);
    return { ...page, extraPauseMs: JSON.stringify(page).length * PAUSE_PER_CHARACTER_MS };
  },
  draw(route, page) {
    const rows = page.records.map((one) => [
      link({ registry: route.registry, key: one.key }, text(one.key)),
      value(one.value),
      one.modified,
    ]);
    const whenEmpty = route.prefix ? "No key begins with this prefix." : "There are no records here.";
    return [
      table(["Key", "Value", "Modified at revision"], rows, whenEmpty),
      pager(route, page.next, "after"),
    ];
  },
};
