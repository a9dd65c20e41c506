// TTLs as people type them, such as 90s or 1h30m, and as they read them.

import { duration, el } from "./dom.js";

const units = { d: 86400e3, h: 3600e3, m: 60e3, s: 1e3, ms: 1 };

/**
 * @param {string} text a duration, a number of seconds, or nothing
 * @returns {number | ""} milliseconds, or "" for no TTL
 */
export function parseTTL(text) {
  text = text.replaceAll(" ", "").replace(/^\d+$/, "$&s");
  let total = 0;
  const rest = text.replace(/(\d+(?:\.\d+)?)(ms|[dhms])/g, (_, n, unit) => {
    total += n * units[unit];
    return "";
  });
  if (text && (rest || total < 1)) throw new Error("Enter a TTL above zero, such as 90s, 12h or 7d, or none.");
  return text && Math.round(total);
}

/** @param {number} expires in Unix milliseconds, or 0 for never */
export function formatTTL(expires) {
  if (!expires) return "";
  const seconds = Math.max(1, Math.round((expires - Date.now()) / 1000));
  return [[Math.floor(seconds / 3600), "h"], [Math.floor(seconds / 60) % 60, "m"], [seconds % 60, "s"]].map(([n, unit]) => (n ? n + unit : "")).join("");
}

/**
 * @param {number} expires in Unix milliseconds
 * @returns {string}
 */
export function describeExpiry(expires) {
  const left = expires - Date.now();
  return left > 0 ? `expires in ${duration(left)}` : "has expired";
}

/**
 * Returns a note about an expiry time, which updateCountdowns keeps current.
 * @param {number} expires in Unix milliseconds
 * @returns {HTMLElement}
 */
export const countdown = (expires) => el("small", { "data-expires": expires }, describeExpiry(expires));

/** @param {HTMLElement} container */
export function updateCountdowns(container) {
  for (const note of container.querySelectorAll("[data-expires]")) note.textContent = describeExpiry(Number(note.dataset.expires));
}
