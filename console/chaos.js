// The panel of `thunderdb demo --chaos`: nodes to kill, pause, cut off and damage while clients write, and
// what they have lost by it.

import { ask, askJSON } from "./api.js";
import { byId, count, el, put } from "./dom.js";
import { kept, line } from "./line.js";
import { updateUnprompted } from "./steady.js";

const acts = {
  kill: ["Kill", "Kill the process without a clean shutdown"],
  pause: ["Pause", "Suspend the process"],
  cut: ["Partition", "Isolate the node with a network partition"],
  damage: ["Damage", "Corrupt a file of its store; all nodes must be up and repaired"],
  heal: ["Heal", "Undo the fault"],
};
const states = { up: "up", starting: "restarting", killed: "killed", paused: "paused", cut: "partitioned" };

const seen = []; // writes that were acknowledged, second by second

// begin shows the panel where there is one, and returns whether there is.
export async function begin() {
  try {
    show(await askJSON("v1/chaos"));
  } catch {
    return false;
  }
  setInterval(() => document.hidden || look(), 1000);
  return true;
}

const look = () => askJSON("v1/chaos").then(show, complain);

function show({ acknowledged, lost, refused_seconds: wait, notice, acts: can, nodes, bank }) {
  byId("chaos").hidden = false;
  const now = performance.now();
  if (!(now - seen.at(-1)?.now < 900)) seen.push({ now, acknowledged }); // a click looks sooner
  if (seen.length > kept) seen.shift();
  const rates = seen.slice(1).map((look, i) => {
    const before = seen[i];
    return (1000 * (look.acknowledged - before.acknowledged)) / (look.now - before.now);
  });
  put(byId("sums"), [acknowledged, lost, wait, bank], () => [
    sum("Acknowledged writes", acknowledged.toLocaleString("en")),
    sum("Lost", count(lost), lost ? "wrong" : "well"),
    sum("Bank total", bank.audits ? bank.total.toLocaleString("en") : "–", bank.wrong ? "wrong" : "well"),
    sum("Transfers", bank.transfers.toLocaleString("en")),
    sum("Longest wait", `${wait.toFixed(wait < 0.1 ? 2 : 1)} s`),
    sum("Writes per second", count(rates.at(-1) ?? 0), "pace", line(rates)),
  ]);
  const intact = nodes.every(({ state, damage }) => state === "up" && !damage);
  const names = nodes.map(({ name }) => name);
  put(byId("victims"), [names, can], () => names.map((name) => card(name, can)));
  for (const node of nodes) showNode(node, intact);
  const damaged = nodes.filter(({ damage }) => damage).map(({ name, damage }) => `Damaged on ${name}: ${damage}`);
  showNote("damaged", damaged.join(" "));
  showNote("notice", notice);
}

/**
 * @param {"damaged" | "notice"} id
 * @param {string | undefined} text
 */
function showNote(id, text) {
  updateUnprompted(byId("chaos-notes"), { render: () => put(byId(id), text ?? "", () => text) });
}

const sum = (name, value, look, more) =>
  el("div", { class: look }, el("dt", {}, name), el("dd", {}, value), more && el("dd", {}, more));

/**
 * Returns a node's card. It has all buttons in every state, so that none takes the place of another.
 * @param {string} name
 * @param {string[]} can the faults that this system offers
 * @returns {HTMLElement}
 */
const card = (name, can) =>
  el("li", { id: `victim-${name}`, tabindex: "-1" },
    el("p", {}, el("b", {}, name), " ", el("em")),
    [...can, "heal"].map((act) => {
      const [word, title] = acts[act] ?? [act];
      return el("button", { name: act, title, "aria-label": `${word} ${name}`, click: () => order(name, act) }, word);
    }));

/**
 * @param {{name: string, state: string, damage?: string}} node
 * @param {boolean} intact whether all nodes are up and have no damage
 */
function showNode({ name, state, damage }, intact) {
  const item = byId(`victim-${name}`);
  item.className = state;
  item.querySelector("em").textContent = (states[state] ?? state) + (damage ? ", damaged" : "");
  for (const button of item.querySelectorAll("button")) {
    const available = isAvailable(button.name, state, intact);
    if (!available && button === document.activeElement) item.focus({ preventScroll: true });
    button.disabled = !available;
  }
}

/** @type {(act: string, state: string, intact: boolean) => boolean} */
function isAvailable(act, state, intact) {
  if (act === "heal") return state !== "up" && state !== "starting";
  if (act === "damage") return intact;
  return state === "up";
}

const order = (name, act) => ask(`v1/chaos/${encodeURIComponent(name)}/${act}`, { method: "POST" }).then(look, complain);

const complain = ({ message }) => showNote("notice", message);
