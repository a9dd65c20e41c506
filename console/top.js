// The top view and the slow log, which refresh while their sections are open.

import { askJSON } from "./api.js";
import { byId, bytes, count, duration, el, latency, percent, put, rate, table } from "./dom.js";
import { fromListed, show } from "./key.js";
import { home, link } from "./place.js";
import { updatePrompted, updateUnprompted } from "./steady.js";

/** @param {{db: number, key?: string, key_b64?: string}} name */
function keyLink(name) {
  if (!name.key && !name.key_b64) return "–";
  const key = fromListed(name);
  const href = link({ ...home, db: name.db, panel: `key/${key}` });
  return [el("a", { href }, el("bdi", {}, show(key))), name.db > 0 && el("small", {}, `database ${name.db}`)];
}

/** @param {{node: string, client?: string, client_name?: string}} caller */
const caller = ({ node, client, client_name: name }) => [name && el("bdi", {}, name), el("small", {}, `${client || "a client"} at ${node}`)];

const phaseNames = { memory_ms: "waiting for memory", executor_ms: "waiting for the executor", running_ms: "running", replicas_ms: "waiting for replicas" };

/**
 * Lists the phases that took at least a hundredth of the time, the longest first.
 * @param {Record<string, number>} phases
 */
function showPhases(phases) {
  const total = Object.values(phases).reduce((sum, ms) => sum + ms, 0);
  return Object.keys(phaseNames).filter((name) => phases[name] > total / 100).sort((a, b) => phases[b] - phases[a])
    .map((name) => el("div", {}, `${percent(phases[name] / total)} ${phaseNames[name]}`));
}

/** @param {Record<string, any>} node a NodeLoad of openapi.yaml */
const showLoad = (node) => (node.missing ? [node.name, "no answer"] : [
  [node.name, node.executor && el("small", {}, `executor, ${percent(node.executor_busy ?? 0)} busy`)],
  rate(node.ops_per_second), `${node.cpu.toFixed(2)} cores`,
  [bytes(node.memory_bytes), node.memory_waiters > 0 && el("small", { class: "wrong" }, `${count(node.memory_waiters)} waiting`)],
  latency(node.store_write_ms), [count(node.clients), node.blocked > 0 && el("small", {}, `${count(node.blocked)} blocked`)],
]);

/** @param {Record<string, any>} top the document of GET /v1/top */
function showTop(top) {
  const rows = (name, row) => (top[name] ?? []).map(row);
  const scanned = Math.min(1, ...top.nodes.filter(({ missing }) => !missing).map((node) => node.scanned));
  return [
    el("ul", { id: "findings" }, rows("findings", ({ text }) => el("li", {}, text))),
    table("Load", ["Node", "Operations", "CPU", "Memory", "Store write", "Clients"], rows("nodes", showLoad)),
    table("Slow commands", ["Command", "Key", "Client", "Calls", "Longest", "Time spent"], rows("slow_commands", (c) => [
      [el("bdi", {}, c.command), c.script && el("small", {}, c.script)], keyLink(c), caller(c),
      [count(c.calls), c.in_flight > 0 && el("small", {}, `${count(c.in_flight)} in flight`)], latency(c.max_ms), showPhases(c.phases)])),
    table("Hot keys", ["Key", "Operations", "Share"], rows("hot_keys", (k) => [keyLink(k), rate(k.ops_per_second), percent(k.share)])),
    table(`Largest keys${scanned < 1 ? ` (${percent(scanned)} scanned)` : ""}`, ["Key", "Type", "Size", "Elements"],
      rows("large_keys", (k) => [keyLink(k), k.type, bytes(k.bytes), k.elements ? count(k.elements) : "–"])),
    table("Blocked clients", ["Command", "Key", "Client", "Waiting"], rows("blocked", (b) => [b.command, keyLink(b), caller(b), duration(1000 * b.seconds)])),
  ];
}

/** @param {Record<string, any>} log the document of GET /v1/slowlog */
const showSlowLog = ({ entries, missing }) => [
  missing?.length > 0 && el("p", { class: "wrong" }, `No answer from ${missing.join(", ")}.`),
  table("Newest first", ["Command", "Time", "Client", "Duration", "Time spent"], (entries ?? []).map((e) => [
    [el("bdi", { class: "clamp" }, e.args.join(" ")), e.db > 0 && el("small", {}, `database ${e.db}`)],
    new Date(e.time).toLocaleTimeString(), caller(e), latency(e.ms), showPhases(e.phases)])),
];

/**
 * @param {string} id of a details element, and the name of its route
 * @param {(doc: Record<string, any>) => unknown[]} render
 */
function follow(id, render) {
  const [section, view] = [byId(id), byId(id).lastElementChild];
  let busy = false;
  let justOpened = false;
  /** @type {(facts: unknown, make: () => unknown) => void} */
  const display = (facts, make) => {
    const replace = () => {
      const focused = view.querySelector("a:focus")?.hash;
      put(view, facts, make);
      [...view.querySelectorAll("a")].find(({ hash }) => hash === focused)?.focus({ preventScroll: true });
    };
    const updateView = justOpened ? updatePrompted : updateUnprompted;
    justOpened = false;
    updateView(view, { render: replace, arrangement: facts });
  };
  const update = async () => {
    if (busy || !section.open || document.hidden) return;
    busy = true;
    try {
      const doc = await askJSON(`v1/${id}`);
      display(doc, () => render(doc));
    } catch ({ message }) {
      display(message, () => el("p", { class: "note" }, message));
    }
    busy = false;
  };
  section.ontoggle = () => {
    justOpened = section.open;
    update();
  };
  setInterval(update, 2000);
}

export function begin() {
  follow("top", showTop);
  follow("slowlog", showSlowLog);
}
