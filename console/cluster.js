// The cluster, as the node that is asked sees it.

import { ahead, ask, askJSON } from "./api.js";
import { el } from "./dom.js";
import { modelOf } from "./ring.js";

// latest is what was seen last. ring is null while the node knows none.
export const latest = { cluster: null, ring: null, asked: "", ahead: 0 };

let seen = ""; // which rings the table is of

// look asks again. The table of the ring is large, and asked for only when it has changed.
export async function look() {
  const answer = await ask("v1/cluster");
  const cluster = await answer.json();
  const rings = `${cluster.name} ${cluster.ring_version} ${!cluster.change}`;
  if (rings !== seen) {
    latest.ring = cluster.name ? await askJSON("v1/ring") : null;
    seen = rings;
  }
  latest.cluster = cluster;
  latest.asked = answer.headers.get("ThunderDB-Node") ?? "";
  latest.ahead = ahead(answer);
  return latest;
}

// hasCounts reports whether a member's keys and bytes are known. A store that cannot count reports only zeros.
export function hasCounts(member) {
  const mayNotCount = ["custom", "memcached"].includes(member.store) || member.trouble;
  const reportsUsage = member.keys > 0 || member.bytes > 0 || member.store_bytes > 0;
  return !latest.cluster.counts_hidden && (reportsUsage || !mayNotCount);
}

// model returns the ring as it can be drawn, null where there is none.
export const model = () => latest.ring && modelOf(latest.cluster, latest.ring);

/**
 * Returns the host and port of a member's console, or "" if the browser is not known to reach it.
 * @param {{http: string, console?: string}} member
 * @returns {string}
 */
export function consoleHost(member) {
  if (member.console) return member.console.startsWith(":") ? location.hostname + member.console : member.console;
  const addressesAreInternal = latest.cluster.members.some((other) => other.console);
  return addressesAreInternal ? "" : member.http;
}

/**
 * Returns a link to the console of a member that has a consoleHost.
 * @param {{http: string, console?: string}} member
 * @param {string} text
 * @returns {HTMLElement}
 */
export const consoleLink = (member, text) => el("a", { href: `${location.protocol}//${consoleHost(member)}/` }, text);
