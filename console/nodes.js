// The nodes, each with what it holds and does, and the last two minutes of that.

import { consoleHost, consoleLink, hasCounts, latest } from "./cluster.js";
import { byId, bytes, count, duration, el, latency, put, rate, svg } from "./dom.js";
import { history } from "./history.js";
import { line } from "./line.js";
import { isSetAside, isUp, order } from "./ring.js";
import { updateUnprompted } from "./steady.js";

const few = 6; // nodes, which have room for their details

const rows = new Map();
const columns = ["Node", "Keys", "Store", "Requests", "Latency", "Repaired"];

export function showNodes(all, asked) {
  const members = all.toSorted((a, b) => isUp(a) - isUp(b) || order(a.name, b.name)); // who is not comes first
  updateUnprompted(byId("nodes"), { render: () => showTable(members, asked), arrangement: members.map(rowShape) });
}

/**
 * Returns what decides the position and the height of a member's row.
 * @param {Record<string, any>} member
 * @returns {unknown[]}
 */
const rowShape = (member) => [member.name, member.http, member.silent, member.trouble, member.lacks, damageOf(member)];

/**
 * @param {Record<string, any>[]} members in the order of their rows
 * @param {string} asked the node that serves this page
 */
function showTable(members, asked) {
  const table = byId("members");
  byId("nodes").className = members.length > few ? "many" : "";
  put(table, members.map(({ name }) => name), () => members.map(({ name }) => {
    rows.set(name, columns.map((column, i) => el(i ? "td" : "th", i ? { "data-name": column } : { scope: "row" })));
    return el("tr", {}, rows.get(name));
  }));
  for (const member of members) showNode(member, asked);
}

function showNode(member, asked) {
  const [node, ...cells] = rows.get(member.name);
  const past = history(member.name);
  const rates = past.map((look) => look.rate);
  const latencies = past.map((look) => look.latency);
  const { name, status, zone, http, trouble, lacks, silent } = member;
  node.parentNode.className = isUp(member) ? "" : "gone";
  put(node, [name, status, zone, http, consoleHost(member), member.store, trouble, lacks, silent, isExecutor(name), damageOf(member)], () => nameOf(member, asked));
  const scrub = scrubOf(member);
  const shown = [
    [[member.keys, member.bytes, hasCounts(member)], () => !hasCounts(member) ? "–" : [count(member.keys), el("small", {}, bytes(member.bytes))]],
    [[member.store_bytes, member.store_limit, scrub], () => [storeOf(member), scrub && el("small", { class: "scrub" }, scrub)]],
    [rates, () => [rate(rates.at(-1)), line(rates)]],
    [latencies, () => [latency(latencies.at(-1)), line(latencies)]],
    [member.repaired, () => count(member.repaired)],
  ];
  shown.forEach(([facts, make], i) => put(cells[i], silent ? "" : facts, silent ? () => "–" : make));
}

/** @param {string} name */
const isExecutor = (name) => (latest.cluster.executors ?? []).some((executor) => executor.node === name);

/**
 * Describes the damage to a member's store that is not repaired yet, or returns "".
 * @param {{damaged_file?: string, damaged_partitions?: number}} member
 * @returns {string}
 */
function damageOf(member) {
  const { damaged_file: file, damaged_partitions: partitions } = member;
  if (!file) return "";
  if (isSetAside(member)) return `${file} is damaged: all its keys`;
  if (!latest.ring) return `${file} is damaged`;
  const part = (100 * partitions) / latest.ring.partitions;
  return `${file} is damaged: ${part < 1 ? Number(part.toPrecision(1)) : Math.floor(part)}% of the keys`; // Status rounds alike.
}

/**
 * Says when a member last finished verifying its files, or returns "" if its store has none.
 * @param {{scrubs?: boolean, last_scrub?: string}} member
 * @returns {string}
 */
function scrubOf({ scrubs, last_scrub: last }) {
  if (!scrubs) return "";
  return last ? `scrubbed ${duration(Date.now() - latest.ahead - Date.parse(last))} ago` : "not scrubbed yet";
}

function nameOf(member, asked) {
  const { name, status, zone, http, trouble, lacks, silent } = member;
  const damage = damageOf(member);
  const host = consoleHost(member);
  const state = silent && status !== "down" ? "is not responding" : status === "alive" ? "" : status;
  return [
    el("span", { class: "name" }, el("i", { class: `dot ${silent || trouble ? "down" : status}` }), name,
      state && el("em", {}, state), name === asked && el("em", { class: "here" }, "this page"),
      isExecutor(name) && el("em", { class: "here", title: "Runs the transactions, blocking commands and large collections of some keys" }, "executor")),
    el("small", {}, host ? consoleLink(member, host) : http, zone && ` · ${zone}`),
    el("small", {}, `${member.store ?? "unknown"} store`),
    (trouble || lacks) && el("small", { class: "wrong" }, trouble || lacks),
    damage && el("small", { class: "wrong damage" }, damage),
  ];
}

function storeOf({ store_bytes: used, store_limit: limit, eviction = "noeviction" }) {
  if (!limit) return bytes(used);
  const part = Math.min(1, used / limit);
  return [bytes(used), el("small", {}, `of ${bytes(limit)}`),
    svg("svg", { class: part > 0.8 && eviction === "noeviction" ? "full high" : "full", viewBox: "0 0 1 1", preserveAspectRatio: "none" },
      svg("rect", { width: part, height: 1 }))];
}
