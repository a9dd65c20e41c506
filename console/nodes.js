// The nodes, each with what it holds and does, and the last two minutes of that.

import { latest } from "./cluster.js";
import { byId, bytes, count, el, latency, put, rate, svg } from "./dom.js";
import { history } from "./history.js";
import { line } from "./line.js";
import { isUp, order } from "./ring.js";

const few = 6; // nodes, which have room for two lines each

const rows = new Map();
const columns = ["Node", "Keys", "Store", "Requests", "Latency", "Repaired"];

export function showNodes(all, asked) {
  const members = all.toSorted((a, b) => isUp(a) - isUp(b) || order(a.name, b.name)); // who is not comes first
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
  put(node, [name, status, zone, http, trouble, lacks, silent, isExecutor(name)], () => nameOf(member, asked));
  const shown = [
    [[member.keys, member.bytes, latest.cluster.counts_hidden], () => latest.cluster.counts_hidden ? "–" : [count(member.keys), el("small", {}, bytes(member.bytes))]],
    [[member.store_bytes, member.store_limit], () => storeOf(member)],
    [rates, () => [rate(rates.at(-1)), line(rates)]],
    [latencies, () => [latency(latencies.at(-1)), line(latencies)]],
    [member.repaired, () => count(member.repaired)],
  ];
  shown.forEach(([facts, make], i) => put(cells[i], silent ? "" : facts, silent ? () => "–" : make));
}

/** @param {string} name */
const isExecutor = (name) => (latest.cluster.executors ?? []).some((executor) => executor.node === name);

function nameOf({ name, status, zone, http, trouble, lacks, silent }, asked) {
  const state = silent && status !== "down" ? "is not responding" : status === "alive" ? "" : status;
  return [
    el("span", { class: "name" }, el("i", { class: `dot ${silent || trouble ? "down" : status}` }), name,
      state && el("em", {}, state), name === asked && el("em", { class: "here" }, "this page"),
      isExecutor(name) && el("em", { class: "here", title: "Runs the transactions, blocking commands and large collections of some keys" }, "executor")),
    el("small", {}, http && el("a", { href: `${location.protocol}//${http}/` }, http), zone && ` · ${zone}`),
    (trouble || lacks) && el("small", { class: "wrong" }, trouble || lacks),
  ];
}

function storeOf({ store_bytes: used, store_limit: limit, eviction = "noeviction" }) {
  if (!limit) return bytes(used);
  const part = Math.min(1, used / limit);
  return [bytes(used), el("small", {}, `of ${bytes(limit)}`),
    svg("svg", { class: part > 0.8 && eviction === "noeviction" ? "full high" : "full", viewBox: "0 0 1 1", preserveAspectRatio: "none" },
      svg("rect", { width: part, height: 1 }))];
}
