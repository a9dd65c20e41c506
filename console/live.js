// Live updates of the key browser. EventSource cannot send a token, so this reads the stream itself.

import { ask } from "./api.js";

const minPause = 1000; // ms between refreshes, and before a reconnect

/** @type {{prefix: string | null, changed: () => unknown} | null} */
let wanted = null;
let running = new AbortController();
let stale = false;
let refreshing = false;

/**
 * Calls changed after keys with a prefix have changed. It replaces the previous watch.
 * @param {string | null} prefix percent-encoded; null only stops that
 * @param {() => unknown} changed may return a promise, which delays the next call
 */
export function follow(prefix, changed) {
  if (wanted?.prefix === prefix) return;
  wanted = { prefix, changed };
  restart();
}

// A browser allows few connections to a host, so hidden tabs give theirs up.
document.addEventListener("visibilitychange", restart);

function restart() {
  running.abort();
  running = new AbortController();
  if (wanted && wanted.prefix !== null && !document.hidden) watch(wanted.prefix, running.signal);
}

/** @param {number} ms */
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

/**
 * @param {string} prefix
 * @param {AbortSignal} signal
 */
async function watch(prefix, signal) {
  await pause(minPause / 4); // the user may still be typing
  while (!signal.aborted) {
    try {
      await read(await ask(`v1/watch?prefix=${prefix}&values=false&scan=false`, { signal }));
    } catch (problem) {
      if ([400, 401, 403, 404, 501].includes(problem.status)) return;
    }
    await pause(minPause);
  }
}

/**
 * Reads events until the stream ends, or until a resync would send every key.
 * @param {Response} response
 */
async function read(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ; ) {
    const { value, done } = await reader.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop();
    if (lines.includes("event: resync")) return reader.cancel();
    if (lines.some((line) => /^event: (put|delete|synced)$/.test(line))) refresh();
  }
}

async function refresh() {
  stale = true;
  if (refreshing) return;
  refreshing = true;
  while (stale) {
    stale = false;
    await wanted.changed();
    await pause(minPause);
  }
  refreshing = false;
}
