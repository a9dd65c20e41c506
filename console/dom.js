// Elements, and numbers in words. Nothing here parses HTML: whatever text a node, a key or a
// value holds, it stays text.

// el makes an element. An attribute that is a function is a listener; one that is null, undefined
// or false is left out.
export function el(name, attributes, ...children) {
  return fill(document.createElement(name), attributes, children);
}

// svg is el for drawings.
export function svg(name, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", name), attributes, children);
}

function fill(made, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (typeof value === "function") made.addEventListener(name, value);
    else if (value != null && value !== false) made.setAttribute(name, value === true ? "" : value);
  }
  made.append(...list(children));
  return made;
}

// list returns children without those that are left out, as by `wanted && el(…)`.
export const list = (...children) => children.flat(4).filter((child) => child != null && child !== false && child !== "");

export const byId = (id) => document.getElementById(id);

// put replaces what is in an element, unless it was made of the same facts before: then what
// people have selected there, and what moves, stays as it is.
export function put(element, facts, make) {
  const seen = JSON.stringify(facts);
  if (element.dataset.seen === seen) return;
  element.dataset.seen = seen;
  element.replaceChildren(...list(make()));
}

/**
 * Returns a table under a heading. On a phone, each row becomes a card.
 * @param {unknown} title children for el, as is each cell
 * @param {string[]} columns
 * @param {unknown[][]} rows
 */
export const table = (title, columns, rows) => el("div", { class: "listing" }, el("h4", {}, title),
  rows.length === 0 ? el("p", { class: "note" }, "None.") : el("table", {},
    el("thead", {}, el("tr", {}, columns.map((column) => el("th", {}, column)))),
    el("tbody", {}, rows.map((row) => el("tr", {}, row.map((cell, i) => (i ? el("td", { "data-name": columns[i] }, cell) : el("th", { scope: "row" }, cell))))))));

let dismiss = () => {}; // answers no to the open question

/**
 * Asks for a confirmation in a modal dialog.
 * @param {string | (string | Node)[]} text
 * @param {string} yes the label of the confirming button
 * @returns {Promise<boolean>}
 */
export function question(text, yes) {
  const dialog = byId("question");
  byId("question-text").replaceChildren(...list(text));
  byId("question-yes").textContent = yes;
  dismiss();
  dialog.showModal();
  return new Promise((answered) => {
    const answer = (confirmed) => () => {
      answered(confirmed);
      dialog.close();
    };
    byId("question-yes").onclick = answer(true);
    byId("question-no").onclick = dismiss = answer(false);
    dialog.onclose = () => dialog.open || answered(false); // the event may be that of the previous question
  });
}

// prose returns a sentence of a node, its commands, which stand in `backticks`, as code.
export const prose = (text) => text.split("`").map((part, i) => (i % 2 ? el("code", {}, part) : part));

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (n) => (n < 100_000 ? whole : short).format(n);
export const percent = (part) => (part > 0 && part < 0.01 ? "<1 %" : `${Math.floor(100 * part)} %`);
export const plural = (n, one, many = one + "s") => `${count(n)} ${n === 1 ? one : many}`;

export const rate = (n) => (n == null ? "–" : `${n > 0 && n < 10 ? n.toFixed(1) : count(n)}/s`);
export const latency = (ms) => (ms == null ? "–" : `${ms < 10 ? ms.toFixed(2) : count(ms)} ms`);

export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = n < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(n) / 10));
  const scaled = n / 1024 ** power;
  return `${scaled.toFixed(power && scaled < 10 ? 1 : 0)} ${units[power]}`;
}

// duration says how long so many milliseconds are, in the largest unit of which there are two.
export function duration(ms) {
  const units = [["days", 86400e3], ["h", 3600e3], ["min", 60e3], ["s", 1e3]];
  const [name, length] = units.find(([, length]) => ms >= 2 * length) ?? units[3];
  return `${count(Math.max(0, Math.round(ms / length)))} ${name}`;
}
