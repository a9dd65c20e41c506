// The ring as people see it: an arc for each node, as long as its share of the keys, and within
// it a thin ring for each copy. Where a copy is missing, there is a gap.

import { count, percent, plural, svg } from "./dom.js";

const middle = { x: 240, y: 200 };
const nodeRadius = 128;
const nodeWidth = 16;
const copyWidth = 5;
const manyNodes = 12; // above that, labels stand like spokes

// order compares names, n2 before n10.
export const order = new Intl.Collator("en", { numeric: true }).compare;

export const isUp = (member) => member.status !== "down" && !member.silent && !member.trouble;

/** @param {{damaged_file?: string, damaged_partitions?: number}} member */
export const isSetAside = (member) => Boolean(member.damaged_file) && !member.damaged_partitions;

// modelOf says of each member's part of the ring how many copies are here, on their way, or missing.
export function modelOf(cluster, ring) {
  const next = ring.next ?? ring;
  const up = new Set(cluster.members.filter(isUp).map((member) => member.name));
  const serving = new Set(cluster.members.filter((member) => isUp(member) && !isSetAside(member)).map((member) => member.name));
  const holders = (of, partition) => of.table[partition].map((at) => of.members[at].name);
  const arcs = next.members.map(({ name, zone }) => ({ name, zone, isUp: up.has(name), size: 0, parts: new Map() }));
  const model = { arcs, total: ring.partitions, copies: 0, here: 0, lacking: 0, unserved: 0, coming: 0 };
  for (let partition = 0; partition < ring.partitions; partition++) {
    const now = holders(ring, partition);
    const then = holders(next, partition);
    const there = now.filter((name) => serving.has(name)).length;
    const part = {
      here: then.filter((name) => now.includes(name) && serving.has(name)).length,
      coming: then.filter((name) => !now.includes(name)).length,
      served: 2 * there > now.length,
      size: 0,
    };
    const arc = arcs[next.table[partition][0]];
    const kind = `${part.here} ${part.coming} ${part.served}`;
    if (!arc.parts.has(kind)) arc.parts.set(kind, part);
    arc.parts.get(kind).size++;
    arc.size++;
    model.copies = Math.max(model.copies, then.length);
    model.here += there / ring.partitions; // on average
    model.lacking += there < now.length;
    model.unserved += !part.served;
    model.coming += part.coming;
  }
  if (cluster.members.some((member) => member.damaged_partitions)) { // Only their number is known, so the arcs omit them.
    model.lacking = Math.max(model.lacking, cluster.under_replicated);
    model.unserved = Math.max(model.unserved, cluster.unserved);
  }
  arcs.sort((a, b) => order(a.zone, b.zone) || order(a.name, b.name));
  const hosts = new Set(arcs.map(({ name }) => name.split(".")[0]));
  let from = 0;
  for (const arc of arcs) {
    arc.label = hosts.size === arcs.length ? arc.name.split(".")[0] : arc.name; // such as n1 of n1.example.com
    arc.from = from;
    from += arc.size;
    arc.isNew = !ring.members.some(({ name }) => name === arc.name);
    arc.parts = [...arc.parts.values()].sort((a, b) => b.here - a.here || b.coming - a.coming);
  }
  return model;
}

// headline is what the middle of the ring says.
function headline(model, change) {
  const part = (n) => percent(n / model.total);
  if (model.unserved) return [part(model.unserved), "of keys unavailable"];
  if (model.coming && change?.bytes_to_move) return [percent(change.bytes_moved / change.bytes_to_move), "moved"];
  if (model.lacking) return [part(model.lacking), "of keys lack a replica"];
  return [count(model.copies), model.copies === 1 ? "replica per key" : "replicas per key"];
}

// drawRing draws a model. With an explanation of a key it shows where that one lives.
export function drawRing(model, change, explained) {
  const words = headline(model, change);
  const holds = new Map(explained?.replicas.map((replica) => [replica.name, replica]));
  const text = model.arcs.map((arc) => `${arc.name} has ${percent(arc.size / model.total)}`).join(", ");
  return svg("svg", { viewBox: "20 20 440 360", role: "img", class: explained ? "ring explains" : "ring",
    "aria-label": explained ? `The key is on ${[...holds.keys()].join(", ")}` : `${words.join(" ")}. ${text}` },
    model.arcs.map((arc) => drawArc(model, arc, change, !explained || holds.has(arc.name))),
    drawZones(model),
    explained ? drawKey(model, holds) : [
      svg("text", { ...middle, y: middle.y + 6, class: "big" }, words[0]),
      svg("text", { ...middle, y: middle.y + 26, class: "small" }, words[1]),
    ]);
}

// stroke draws a part of a circle, where the whole has as many units as there are partitions.
function stroke(model, radius, width, from, size, name) {
  return svg("circle", { cx: middle.x, cy: middle.y, r: radius, "stroke-width": width, class: name,
    pathLength: model.total, "stroke-dasharray": `${size} ${model.total}`, "stroke-dashoffset": -from });
}

function drawArc(model, arc, change, bright) {
  const gap = model.arcs.length > 1 ? Math.min(arc.size / 4, model.total / 150) : 0;
  const from = arc.from + gap / 2;
  const size = Math.max(0, arc.size - gap);
  const state = arc.isUp ? (arc.isNew ? "joining" : "up") : "gone";
  const drawn = [stroke(model, nodeRadius, nodeWidth, from, size, `node ${state}`)];
  if (arc.isNew && change?.bytes_to_move) {
    drawn.push(stroke(model, nodeRadius, nodeWidth, from, (size * change.bytes_moved) / change.bytes_to_move, "node up"));
  }
  let at = from;
  for (const part of arc.parts) {
    const length = (size * part.size) / arc.size;
    for (let copy = 0; copy < model.copies; copy++) {
      const kind = copy < part.here ? "here" : copy < part.here + part.coming ? "coming" : "missing";
      drawn.push(stroke(model, copyRadius(copy), copyWidth, at, length, `copy ${kind}${part.served ? "" : " unserved"}`));
    }
    at += length;
  }
  return svg("g", { class: bright ? null : "dim" },
    svg("title", {}, `${arc.name}${arc.zone && `, zone ${arc.zone}`}: ${percent(arc.size / model.total)} of the keys`),
    drawn, drawLabel(model, arc, state));
}

const copyRadius = (copy) => nodeRadius - nodeWidth / 2 - 7 - copy * (copyWidth + 2);

const angleOf = (model, arc) => ((arc.from + arc.size / 2) / model.total) * 2 * Math.PI - Math.PI / 2;

const point = (angle, radius) => ({ x: middle.x + radius * Math.cos(angle), y: middle.y + radius * Math.sin(angle) });

const shorten = (text, most) => (text.length > most ? "…" + text.slice(1 - most) : text); // the ends of names differ

// anchor says on which side of a text its point is, by whether that is on the right or on the left of the ring.
const anchor = (angle, right, left) => (Math.abs(Math.cos(angle)) < 0.2 ? "middle" : Math.cos(angle) > 0 ? right : left);

function drawLabel(model, arc, state) {
  const angle = angleOf(model, arc);
  const right = Math.cos(angle) > -0.01;
  const { x, y } = point(angle, nodeRadius + nodeWidth / 2 + 8);
  if (model.arcs.length > manyNodes) {
    const turn = (angle * 180) / Math.PI + (right ? 0 : 180);
    const transform = `rotate(${turn} ${x} ${y})`;
    return svg("text", { x, y, transform, class: `label many ${state}`, "text-anchor": right ? "start" : "end" }, shorten(arc.label, 9));
  }
  const up = Math.sin(angle);
  const top = y + 8 * up - (up < -0.9 ? 8 : 0);
  return svg("text", { x, y: top, class: `label ${state}`, "text-anchor": anchor(angle, "start", "end") },
    svg("tspan", { x }, shorten(arc.label, 13)),
    svg("tspan", { x, dy: 13, class: "share" }, state === "gone" ? "down" : percent(arc.size / model.total)));
}

// drawZones names the zones within the ring, where there are several.
function drawZones(model) {
  const zones = Map.groupBy(model.arcs, (arc) => arc.zone);
  if (zones.size < 2) return [];
  const radius = copyRadius(model.copies) - 1;
  return [...zones].map(([zone, arcs]) => {
    const size = arcs.reduce((sum, arc) => sum + arc.size, 0);
    const gap = Math.min(size / 2, model.total / 40);
    const angle = angleOf(model, { from: arcs[0].from, size });
    const { x, y } = point(angle, radius - 8);
    const place = { x, y: y + 4 - 6 * Math.sin(angle), "text-anchor": anchor(angle, "end", "start") };
    return [
      stroke(model, radius, 1.5, arcs[0].from + gap / 2, size - gap, "zone"),
      svg("text", { ...place, class: "zone" }, shorten(zone, 12)),
    ];
  });
}

// drawKey draws the way from a key to each of its copies.
function drawKey(model, holds) {
  const ways = model.arcs.filter((arc) => holds.has(arc.name)).map((arc) => {
    const end = point(angleOf(model, arc), copyRadius(model.copies - 1) - 8);
    const { state } = holds.get(arc.name);
    return [
      svg("line", { x1: middle.x, y1: middle.y, x2: end.x, y2: end.y, class: `way ${state}` }),
      svg("circle", { cx: end.x, cy: end.y, r: 5, class: `end ${state}` }),
    ];
  });
  return [ways, svg("circle", { cx: middle.x, cy: middle.y, r: 8, class: "key" })].flat(2);
}

// caption says what there is to see, "" where that is a single node.
export function caption(model) {
  if (model.arcs.length === 1) return "";
  let state = model.lacking ? "gaps are missing replicas" : "none is missing";
  if (model.coming) state = `${plural(model.coming, "partition replica", "partition replicas")} being transferred`;
  return `Each arc is a node's share of the keys. The ${model.copies} thin rings are the replicas: ${state}.`;
}
