// Charts of the cluster's load since the page was opened.

import { duration, element, note, number, time } from "./dom.js";

const STEPS_MIN = 60;
const STEPS_MAX = 240;
// Samples that are further apart have a gap between them.
const GAP_MS = 4000;
const HEIGHT = 100;
const NONE = -1;

const CHARTS = [
  { field: "requests_per_second", label: "Requests per second", format: number },
  { field: "commit_us", label: "Commit latency", format: duration },
  { field: "refused_per_second", label: "Refusals per second", format: number },
];

// The peak of a value in each step of time. Steps double in length to keep their number bounded.
export class Series {
  peaks = [];
  latest = NONE;
  #stepMs = 1000;
  #elapsedMs = 0;

  // `value` is null or undefined if it is unknown.
  add(value, sinceLastMs) {
    const continues = this.latest !== NONE && sinceLastMs <= GAP_MS;
    const between = continues ? this.latest : NONE;
    this.latest = value ?? NONE;
    this.#elapsedMs += Math.max(0, sinceLastMs); // The clock may have been set back.
    while (this.#elapsedMs >= STEPS_MAX * this.#stepMs) {
      this.#stepMs *= 2;
      this.peaks = this.peaks.flatMap((peak, step, all) =>
        step % 2 ? [] : Math.max(peak, all[step + 1] ?? NONE));
    }
    const step = Math.floor(this.#elapsedMs / this.#stepMs);
    while (this.peaks.length < step) this.peaks.push(between);
    this.peaks[step] = Math.max(this.peaks[step] ?? NONE, this.latest);
  }
}

const allSeries = CHARTS.map(() => new Series());
const openedAt = Date.now();
let sampledAt = openedAt;

// `top` is undefined after a failed read.
export function addSample(top) {
  const now = Date.now();
  CHARTS.forEach(({ field }, index) => allSeries[index].add(top?.[field], now - sampledAt));
  sampledAt = now;
}

function outline(peaks, highest) {
  return peaks.map((peak, step) => {
    if (peak === NONE) return "";
    const y = Math.round(HEIGHT * (1 - peak / (highest || 1)));
    return (peaks[step - 1] ?? NONE) === NONE ? `M${step} ${y}h1` : `V${y}h1`;
  }).join("");
}

function drawChart({ field, label, format }, { peaks, latest }) {
  const highest = Math.max(NONE, ...peaks);
  const shown = (value) => (value === NONE ? "no data" : format(value));
  const viewBox = `0 0 ${Math.max(STEPS_MIN, peaks.length)} ${HEIGHT}`;
  return element("figure", { id: field },
    element("figcaption", {}, note(label), element("strong", {}, shown(latest))),
    element("svg", { viewBox, preserveAspectRatio: "none", "aria-hidden": true },
      element("path", { d: outline(peaks, highest) })),
    note(`Peak: ${shown(highest)}`));
}

export const drawCharts = () => [
  element("div", { class: "charts" }, CHARTS.map((one, index) => drawChart(one, allSeries[index]))),
  note(`Since ${time(openedAt)}. A gap means no data.`),
];
