// How the cluster is, in a word; why, and what to do.

import { consoleHost, consoleLink } from "./cluster.js";
import { byId, el, prose, put } from "./dom.js";

const well = { what: "all keys are available and fully replicated" };

// sentence begins with a capital letter, but for the name of a node.
const sentence = (text, names) => (names.includes(text.split(/[ ,]/)[0]) ? text : text[0].toUpperCase() + text.slice(1)) + ".";

export function showState(cluster) {
  const word = cluster.state.toUpperCase();
  document.title = `${word} · ThunderDB`;
  document.body.dataset.state = cluster.state;
  put(byId("word"), word, () => word);
  const names = cluster.members.map(({ name }) => name);
  const problems = cluster.problems.length ? cluster.problems : [well];
  put(byId("why"), problems, () => problems.map((problem, i) => showProblem(problem, i, names)));
}

/**
 * Returns the advice for a problem, or "" if it needs none.
 * @param {{state?: string, do?: string, transient?: boolean}} problem
 * @returns {string}
 */
function adviceFor({ state = "ok", do: todo = "", transient = false }) {
  if (todo || state === "ok") return todo;
  return transient ? "No action needed: this resolves automatically." : "If this persists, check the logs of the nodes.";
}

function showProblem(problem, i, names) {
  const advice = adviceFor(problem);
  return el("div", { class: i ? "also" : "first" },
    el("p", {}, problem.warning && el("b", { class: "warning" }, "Warning: "), prose(sentence(problem.what, names))),
    advice && el("p", { class: "todo" }, prose(advice)));
}

// showSilence says that the node which this page asks does not answer, and who else may.
export function showSilence(problem, cluster, asked) {
  document.title = "No answer · ThunderDB";
  document.body.dataset.state = "silent";
  put(byId("word"), "NO ANSWER", () => "NO ANSWER");
  const others = cluster?.members.filter((member) => member.name !== asked && consoleHost(member) && member.status !== "down") ?? [];
  put(byId("why"), [problem.message, others.map(consoleHost)], () => el("div", { class: "first" },
    el("p", {}, problem.status ? problem.message : `${asked || "The node"} is not responding. The data below may be stale.`),
    el("p", { class: "todo" }, "Retrying. ", others.length > 0 && "Other nodes: ",
      others.map((member, i) => [i > 0 && ", ", consoleLink(member, member.name)]))));
}
