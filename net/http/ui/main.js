// Shows the view that the URL's fragment names, and says whether its data is current.
// A view has title(route), load(route, signal) and draw(route, loaded).

import { actorHostsView, actorTypesView } from "./actors.js";
import { Poll, formatQuery, get, hasSecret, parseQuery, setSecret } from "./api.js";
import { addSample, drawCharts } from "./charts.js";
import { drawCluster, loadCluster, outage } from "./cluster.js";
import { badge, note, text, time, update, warning } from "./dom.js";
import { nameView } from "./name.js";
import { namesView, registriesView } from "./names.js";
import { recordsView } from "./records.js";
import { sessionsView } from "./sessions.js";
import { drawBusiest, drawFindings, worstTone } from "./top.js";

const TYPING_PAUSE_MS = 200;
const FRESHNESS_CHECK_MS = 500;

const byId = (id) => document.getElementById(id);

let route, view, viewPoll, clusterPoll, topPoll, searchTimer;

function chooseView() {
  if ("sessions" in route) return sessionsView;
  if ("actors" in route) return route.actors ? actorHostsView : actorTypesView;
  if (!("registry" in route)) return registriesView;
  if ("records" in route) return recordsView;
  return "key" in route ? nameView : namesView;
}

function clusterWarnings() {
  const { denied, stale, error, value } = clusterPoll;
  if (denied) return [];
  if (stale) {
    const why = error?.message ?? "the response is overdue";
    return [`The state of the cluster is unknown: ${why}. Any other node can also serve this page.`];
  }
  if (!value) return [];
  const reasons = value.notReady.map(([, words]) => `${value.node} is not ready: ${words}.`);
  const explained = value.notReady.some(([code]) => code === "no_leader");
  return [!explained && outage(value), ...reasons].filter(Boolean);
}

function viewWarning(stale) {
  const { denied, error, value, loadedAt } = viewPoll;
  if (value) return stale && `Not current. This data was read at ${time(loadedAt)}.`;
  if (!error) return false;
  return `This view cannot be shown: ${error.message}. ${(denied && view.whenDenied) || ""}`;
}

function drawSignIn() {
  const refusal = [clusterPoll, viewPoll].find((poll) => poll.denied)?.error;
  let reason = "Enter the secret of an account that may read this data.";
  if (hasSecret() && refusal?.status === 401) reason = "The cluster does not accept this secret.";
  else if (clusterPoll.error?.status === 403) reason = `Access denied: ${refusal.message}.`;
  update(byId("sign-in-reason"), reason);
  byId("sign-in").hidden = !refusal;
  byId("sign-out").hidden = !hasSecret();
  byId("browser").hidden = clusterPoll.denied;
}

function stateBadge(stale) {
  if (clusterPoll.denied || viewPoll.denied) return badge("warn", "No access");
  if (stale) return badge("bad", "Not current");
  if (!clusterPoll.value || !viewPoll.value) return badge("", "Loading");
  if (topPoll.stale) return badge("warn", "Live, warnings unknown");
  if (!topPoll.value) return badge("", "Loading");
  const count = topPoll.value.warnings.length;
  if (count === 0) return badge("good", "Live");
  return badge(worstTone(topPoll.value), `Live, ${count} ${count === 1 ? "warning" : "warnings"}`);
}

function drawFreshness() {
  const stale = viewPoll.stale || Boolean(clusterPoll.value && outage(clusterPoll.value));
  const message = viewWarning(stale);
  update(byId("state"), stateBadge(stale || clusterPoll.stale));
  update(byId("alerts"), clusterWarnings().map(warning));
  update(byId("view-alert"), message && warning(message));
  byId("cluster").classList.toggle("stale", clusterPoll.stale);
  byId("view").classList.toggle("stale", stale);
  for (const id of ["warnings", "notices", "charts", "busiest"]) {
    byId(id).classList.toggle("stale", topPoll.stale);
  }
  drawSignIn();
}

function drawTop() {
  const { value, denied } = topPoll;
  const overview = view === registriesView && !denied;
  update(byId("warnings"), value && drawFindings(value.warnings));
  update(byId("notices"), value && drawFindings(value.notices));
  update(byId("charts"), overview && drawCharts());
  update(byId("busiest"), overview && value && drawBusiest(value));
}

function drawView() {
  const { value, error } = viewPoll;
  update(byId("view"), value ? view.draw(route, value) : !error && note("Loading…"));
  drawFreshness();
}

function navigate() {
  clearTimeout(searchTimer);
  route = parseQuery(location.hash.slice(1));
  view = chooseView();
  update(byId("title"), view.title(route));
  document.title = `${byId("title").textContent} · RaRegistry`;
  byId("tab-names").ariaCurrent = view !== sessionsView && !("actors" in route);
  byId("tab-actors").ariaCurrent = "actors" in route;
  byId("tab-sessions").ariaCurrent = view === sessionsView;
  byId("search").hidden = !view.searchable;
  if (byId("search").value !== route.prefix) byId("search").value = text(route.prefix ?? "");
  viewPoll?.stop();
  viewPoll = new Poll((signal) => view.load(route, signal), drawView);
  drawTop();
  drawView();
}

function start(secret) {
  setSecret(secret);
  byId("secret").value = "";
  update(byId("cluster"));
  clusterPoll?.stop();
  clusterPoll = new Poll(loadCluster, () => {
    update(byId("cluster"), clusterPoll.value && drawCluster(clusterPoll.value));
    drawFreshness();
  });
  topPoll?.stop();
  topPoll = new Poll((signal) => get("top", {}, signal), () => {
    addSample(topPoll.error ? undefined : topPoll.value);
    drawTop();
    drawFreshness();
  });
  navigate();
}

function search() {
  const prefix = byId("search").value || undefined;
  const { registry, records } = route;
  history.replaceState(null, "", "#" + formatQuery({ registry, records, prefix }));
  navigate();
}

byId("search").addEventListener("input", () => {
  clearTimeout(searchTimer);
  searchTimer = setTimeout(search, TYPING_PAUSE_MS);
});
byId("sign-in").addEventListener("submit", (event) => {
  event.preventDefault();
  start(byId("secret").value.trim());
});
byId("sign-out").addEventListener("click", () => start(""));
window.addEventListener("hashchange", navigate);
document.addEventListener("visibilitychange", drawFreshness);
setInterval(drawFreshness, FRESHNESS_CHECK_MS);
start("");
