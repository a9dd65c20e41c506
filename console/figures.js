// The whole cluster in four numbers.

import { hasCounts, latest } from "./cluster.js";
import { byId, bytes, count, duration, el, latency, percent, put, rate } from "./dom.js";
import { together } from "./history.js";
import { line } from "./line.js";

const sum = (numbers) => numbers.reduce((sum, n) => sum + n, 0);

// showFigures counts each key once, of which there are so many copies on average. Who is only about to
// join does not count.
export function showFigures({ members, last_repair: compared }, copies) {
  const joined = latest.ring?.members.map(({ name }) => name);
  const known = members.filter(({ name, silent }) => !silent && (!joined || joined.includes(name)));
  const hidden = !known.every(hasCounts);
  const past = together();
  const rates = past.map((look) => look.rate);
  const latencies = past.map((look) => look.latency);
  const age = Date.now() - latest.ahead - Date.parse(compared);
  const fullest = Math.max(0, ...known.map((member) => member.store_bytes / member.store_limit || 0));
  // Without all members it is an estimate, and must not look as if keys were lost.
  const about = known.length < (joined ?? members).length ? "≈ " : "";
  const figures = [
    ["Keys", hidden ? "–" : about + count(Math.round(sum(known.map(({ keys }) => keys)) / copies)), compared && `checked ${duration(age)} ago`],
    ["Data", hidden ? "–" : about + bytes(sum(known.map((member) => member.bytes)) / copies), `fullest store: ${percent(fullest)}`],
    ["Requests", rate(rates.at(-1)), rates],
    ["Latency", latency(latencies.at(-1)), latencies],
  ];
  put(byId("figures"), figures, () => figures.map(([name, value, more]) =>
    el("div", {}, el("dt", {}, name), el("dd", {}, value), el("dd", {}, Array.isArray(more) ? line(more) : more))));
}
