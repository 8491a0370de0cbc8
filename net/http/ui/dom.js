// Builds the page's elements. Data only ever becomes text nodes.

import { formatQuery, hex } from "./api.js";

export const PAGE_SIZE = 50;
const SHORT_LENGTH = 120;
// Control characters, and those that could make one name look like another.
const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u200b\ufeff]/gu;

// Children that are false, null or undefined are omitted.
export function element(tag, attributes, ...children) {
  const node = ["svg", "path"].includes(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children.flat(Infinity).filter((child) => (child ?? false) !== false));
  return node;
}

// Changes only what differs, so that focus and selected text survive an update.
export function update(parent, ...children) {
  const wanted = [...element("div", {}, children).childNodes];
  wanted.forEach((node, index) => {
    const old = parent.childNodes[index];
    if (!old) return parent.append(node);
    if (old.open) node.open = true;
    if (old.isEqualNode(node)) return;
    if (old.cloneNode().isEqualNode(node.cloneNode())) update(old, ...node.childNodes);
    else old.replaceWith(node);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

// A `Text` or a `Value` of the API, for display.
export function text(data) {
  if (data.base64 !== undefined) {
    return atob(data.base64).replace(/[^ -~]/g, (byte) => "\\x" + hex(byte));
  }
  return String(data.integer ?? data).replace(INVISIBLE, (character) => `\\u{${hex(character)}}`);
}

export function value(data) {
  const full = text(data);
  if (full === "") return note("empty");
  if (full.length <= SHORT_LENGTH) return element("code", {}, full);
  const summary = element("summary", {}, element("code", {}, full.slice(0, SHORT_LENGTH / 3), "…"));
  return element("details", {}, summary, element("code", {}, full));
}

export const number = (count) => count?.toLocaleString("en-US") ?? "–";
export const note = (...words) => element("div", { class: "note" }, words);
export const badge = (tone, words) => element("span", { class: `badge ${tone}` }, words);
export const warning = (words) => element("p", { class: "alert" }, words);
export const heading = (words) => element("h2", {}, words);
export const controls = (...buttons) => element("div", { class: "controls" }, buttons);
export const link = (route, words, attributes = {}) =>
  element("a", { href: "#" + formatQuery(route), ...attributes }, words);
export const button = (route, words, rel = "") => link(route, words, { class: "button", rel });

// In the browser's time zone. The Swedish format is that of ISO 8601.
export const time = (unixMs) =>
  new Date(unixMs).toLocaleString("sv", { dateStyle: "short", timeStyle: "long" });

export function duration(micros) {
  if (micros === null) return "–";
  const [size, unit] = micros < 1e6 ? [1e3, "ms"] : [1e6, "s"];
  return `${number(Number((micros / size).toPrecision(3)))} ${unit}`;
}

export function holder({ program, machine, session }) {
  return (program ? text(program) : `Session ${session}`) + (machine ? ` on ${text(machine)}` : "");
}

export function table(columns, rows, whenEmpty) {
  if (rows.length === 0) return note(whenEmpty);
  const cell = (content, index) =>
    element("td", { "data-label": columns[index] }, element("div", {}, content));
  return element("table", {},
    element("thead", {}, element("tr", {}, columns.map((name) => element("th", {}, name)))),
    element("tbody", {}, rows.map((row) => element("tr", {}, row.map(cell)))));
}

// One page of a list that the API returns whole.
export function pageOf(route, items) {
  const last = Math.ceil(items.length / PAGE_SIZE) - 1;
  const page = Math.max(0, Math.min(parseInt(route.page) || 0, last));
  return { page, last, shown: items.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE) };
}

export function pagedTable(route, columns, items, toRow, whenEmpty) {
  const { page, last, shown } = pageOf(route, items);
  return [
    table(columns, shown.map(toRow), whenEmpty),
    controls(
      page > 0 && button({ ...route, page: page - 1 }, "Previous", "prev"),
      page < last && button({ ...route, page: page + 1 }, "Next", "next")),
  ];
}
