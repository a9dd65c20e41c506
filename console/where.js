// Where a key lives: its copies on the ring, and what each of them holds.

import { askJSON } from "./api.js";
import { model } from "./cluster.js";
import { count, el, put } from "./dom.js";
import { locate } from "./key.js";
import { database } from "./place.js";
import { drawRing } from "./ring.js";
import { updateUnprompted } from "./steady.js";

// where returns what the replica that has the newest version holds, undefined where none is known.
export async function where(key, into) {
  let told;
  try {
    told = await askJSON(`v1/explain/${locate(key, database())}`);
  } catch ({ message }) {
    updateUnprompted(into, { render: () => put(into, message, () => el("p", { class: "note" }, message)) });
    return undefined;
  }
  const ring = model();
  const newest = told.replicas.filter(({ version }) => version).sort((a, b) => (a.version < b.version ? -1 : 1)).at(-1);
  const render = () => put(into, [told, ring], () => [
    el("h4", {}, "Replicas"),
    ring && drawRing(ring, null, told),
    el("ol", {}, told.replicas.map((replica) =>
      el("li", {}, el("b", {}, replica.name), " ", holds(replica, newest?.version)))),
    el("p", {}, howRead(told)),
  ]);
  updateUnprompted(into, { render });
  return newest;
}

function holds({ state, version, alive }, newest) {
  if (state === "unknown") return alive ? "is not responding" : "is down";
  if (state === "absent") return "does not have it yet";
  const age = version === newest ? "the newest version" : "an older version, pending repair";
  return state === "live" ? `has ${age}` : `has it marked as ${state}`;
}

function howRead({ replicas, owner, partition }) {
  const majority = Math.floor(replicas.length / 2) + 1;
  const up = replicas.filter(({ state }) => state !== "unknown").length;
  const asks = replicas.length === 1 ? `${owner} answers reads.`
    : `A quorum read uses ${majority} of these ${replicas.length} replicas and sees the latest write.`;
  const how = up < majority ? "Too few replicas are responding for a quorum." : asks;
  return `${how} The key is in partition ${count(partition)}, owned by ${owner}.`;
}
