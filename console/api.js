// Requests to the node that has sent this page, by its public API.

const stored = "thunderdb-token"; // in sessionStorage: for this tab, until it is closed

export const token = {
  get: () => sessionStorage.getItem(stored) ?? "",
  // A header takes nothing else, and no token has it.
  set: (text) => sessionStorage.setItem(stored, text.replace(/[^!-~]/g, "?")),
};

// Problem is an answer that is an error, or none: then its status is 0.
export class Problem extends Error {
  constructor(status, doc) {
    super([doc.title, doc.detail].filter(Boolean).join(": "));
    this.status = status;
    this.unclear = doc.applied === "unknown";
  }
}

// ask sends a request, and returns the answer or throws a Problem.
export async function ask(path, { method = "GET", headers, body, signal = AbortSignal.timeout(12_000) } = {}) {
  headers = new Headers(headers);
  if (token.get()) headers.set("Authorization", `Bearer ${token.get()}`);
  headers.set("ThunderDB-Console", "true"); // proves the same origin if a proxy replaces Host
  let answer;
  try {
    answer = await fetch(path, { method, headers, body, cache: "no-store", signal });
  } catch {
    throw new Problem(0, { title: "The node is not responding", applied: "unknown" });
  }
  if (answer.ok) return answer;
  const text = await answer.text();
  let doc = { title: `${answer.status} ${answer.statusText}`, applied: answer.status >= 500 ? "unknown" : "" };
  try {
    doc = JSON.parse(text);
  } catch {} // a proxy's own page
  throw new Problem(answer.status, doc);
}

export const askJSON = async (path) => (await ask(path)).json();

// ahead is by how many milliseconds this machine's clock is ahead of the node's.
export const ahead = ({ headers }) => Date.now() - (Date.parse(headers.get("Date")) || Date.now());
