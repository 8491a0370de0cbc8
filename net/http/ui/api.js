// Reads the HTTP API. The API's `Text` is a string, or {base64} if it is not valid UTF-8.

const TIMEOUT_MS = 30000;
const POLL_MS = 1000;
const OVERDUE_MS = 3000;

let secret = "";
const deniedReads = new Set();

export function setSecret(text) {
  secret = text;
  deniedReads.clear();
}

export const hasSecret = () => secret !== "";

export const hex = (character) => character.charCodeAt(0).toString(16).padStart(2, "0");

function encode(text) {
  if (text.base64 === undefined) return encodeURIComponent(text);
  return [...atob(text.base64)].map((byte) => "%" + hex(byte)).join("");
}

function decode(encoded) {
  try {
    return decodeURIComponent(encoded);
  } catch {
    const byte = (_, digits) => String.fromCharCode(parseInt(digits, 16));
    return { base64: btoa(encoded.replace(/%([0-9a-f]{2})/gi, byte)) };
  }
}

export const sameText = (a, b) => encode(a) === encode(b);

// URLSearchParams would corrupt keys that are not valid UTF-8.
export function formatQuery(parameters) {
  return Object.entries(parameters)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join("&");
}

export function parseQuery(query) {
  const pairs = query.split("&").filter(Boolean).map((pair) => pair.split(/=(.*)/));
  return Object.fromEntries(pairs.map(([name, value]) => [name, decode(value ?? "")]));
}

// `path` is relative to the node's root, which a proxy may serve under a prefix.
export async function request(path, signal) {
  // Browsers before 2024 lack AbortSignal.any.
  const controller = new AbortController();
  const abort = () => controller.abort();
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort, { signal: controller.signal });
  setTimeout(abort, TIMEOUT_MS);
  try {
    return await fetch(new URL(`../${path}`, import.meta.url), {
      headers: secret ? { Authorization: `Bearer ${secret}` } : {},
      redirect: "error",
      // Chromium's cache would send equal requests of several windows one at a time.
      cache: "no-store",
      // In an outage, this read takes 2 s and must not keep others waiting for a connection.
      priority: path.startsWith("v1/top?") ? "low" : "auto",
      signal: controller.signal,
    });
  } catch {
    throw new Error("the node does not respond");
  }
}

export async function get(resource, parameters, signal) {
  const response = await request(`v1/${resource}?${formatQuery(parameters)}`, signal);
  if (response.ok) return response.json();
  const { status } = response;
  const { title } = await response.json().catch(() => ({}));
  throw Object.assign(new Error(typeof title === "string" ? title : `error ${status}`), { status });
}

// Returns undefined if the account may not read this resource of the registry. Repeating a denied
// request would fill the audit log.
export async function getIfAllowed(resource, parameters, signal) {
  const read = formatQuery({ resource, registry: parameters.registry });
  if (deniedReads.has(read)) return undefined;
  return get(resource, parameters, signal).catch((error) => {
    if (![401, 403].includes(error.status)) throw error;
    if (!signal.aborted) deniedReads.add(read);
  });
}

// Repeats `load` while the tab is visible, and knows whether its last result is current.
export class Poll {
  value;
  error;
  loadedAt;
  #dueAt = Date.now();
  #abort = new AbortController();

  constructor(load, onResult) {
    this.#run(load, onResult);
  }

  get denied() {
    return [401, 403].includes(this.error?.status);
  }

  get stale() {
    return this.error !== undefined || Date.now() > this.#dueAt + OVERDUE_MS;
  }

  stop() {
    this.#abort.abort();
  }

  async #run(load, onResult) {
    const { signal } = this.#abort;
    // Repeating a denied request would fill the audit log.
    while (!signal.aborted && !this.denied) {
      let pause = POLL_MS;
      if (!document.hidden) {
        try {
          this.value = await load(signal);
          this.error = undefined;
          this.loadedAt = Date.now();
          pause += this.value.extraPauseMs ?? 0;
          this.#dueAt = this.loadedAt + pause;
        } catch (error) {
          this.error = error;
          if (error.status < 500) this.value = undefined;
        }
        if (!signal.aborted) onResult();
      }
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }
}
