// A stream's entries, and its consumer groups with their consumers and pending entries.

import { CollectionTable, readable } from "./collection.js";
import { count, duration, el, list, table } from "./dom.js";
import { Elements } from "./elements.js";
import { bytesOf, command } from "./redis.js";

const mostRows = 200; // XINFO has no pages

/** @param {import("./redis.js").Bulk} name */
const named = (name) => el("bdi", {}, readable(bytesOf(name)));

/** @type {(title: string, all: unknown[]) => string} */
const counted = (title, all) => `${title} · ${count(all.length)}${all.length > mostRows ? `, of which ${mostRows} with the most pending entries` : ""}`;

/** @type {<T extends {pending: number}>(all: T[]) => T[]} */
const busiest = (all) => all.toSorted((a, b) => b.pending - a.pending).slice(0, mostRows);

/**
 * @param {Elements} entries
 * @param {() => void} changed called after each write
 * @returns {HTMLElement}
 */
export function streamView(entries, changed) {
  const { key, db } = entries;
  const [groups, consumers, pending] = ["groups", "consumers", "pending"].map((id) => el("div", { id }));
  /** @type {import("./redis.js").Bulk | null} */
  let selected = null;

  async function refresh() {
    const group = selected;
    try {
      const all = await command(["XINFO", "GROUPS", key], db);
      groups.replaceChildren(...list(table(counted("Consumer groups", all), ["Group", "Consumers", "Pending", "Lag", "Last delivered"],
        busiest(all).map((g) => [el("button", { click: () => select(g.name) }, named(g.name)),
          count(g.consumers), count(g.pending), g.lag === null ? "unknown" : count(g.lag), g["last-delivered-id"]]))));
      if (group === null) return;
      const members = await command(["XINFO", "CONSUMERS", key, bytesOf(group)], db);
      if (group !== selected) return;
      consumers.replaceChildren(...list(table([named(group), " · ", counted("Consumers", members)], ["Consumer", "Pending", "Idle"],
        busiest(members).map((c) => [named(c.name), count(c.pending), duration(c.idle)]))));
    } catch (problem) {
      consumers.replaceChildren(el("p", { class: "wrong", role: "alert" }, problem.message));
    }
  }

  /** @param {import("./redis.js").Bulk} group */
  function select(group) {
    selected = group;
    pending.replaceChildren(new CollectionTable(new Elements("pending", key, db, bytesOf(group)), changed, refresh).element);
    pending.querySelector("h4").focus();
  }

  return el("div", { class: "stack" }, new CollectionTable(entries, changed, refresh).element, groups, consumers, pending);
}
