// What a ThunderDB-Receipt says, in plain words.

import { plural } from "./dom.js";

// parse returns the numbers of a receipt, such as n=3; w=2; acked=3.
function parse(answer) {
  const text = answer.headers.get("ThunderDB-Receipt") ?? "";
  return Object.fromEntries([...text.matchAll(/(\w+)=(\d+)/g)].map(([, name, n]) => [name, Number(n)]));
}

// written says of a write how many nodes have it.
export function written(answer, done) {
  const { n, acked, durable, hinted } = parse(answer);
  if (!n) return `${done}.`;
  const some = n === 1 ? "the only replica" : acked === n ? `all ${n} replicas` : `${acked} of ${n} replicas`;
  const rest = acked === n ? "" : hinted ? " Replicas that are down catch up when they return." : " Replication continues in the background.";
  const disk = durable ? `, ${durable === acked ? "safe" : `${durable} of them safe`} on disk` : ", in memory";
  return `${done}: ${some} acknowledged${disk}.${rest}`;
}

// read says of a read which copies it has found to be behind.
export function read(answer) {
  const { repaired } = parse(answer);
  return repaired ? `Read repair updated ${plural(repaired, "stale replica", "stale replicas")}.` : "";
}
