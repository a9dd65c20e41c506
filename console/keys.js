// The keys of the cluster in sorted order, a page at a time.

import { askJSON } from "./api.js";
import { byId, bytes, count, duration, el, list } from "./dom.js";
import { database, databases, fromListed, link, show } from "./key.js";
import { follow } from "./live.js";
import { deleteSelection, onSelect, selection } from "./range.js";
import { order } from "./ring.js";
import { limits, may, prefix } from "./session.js";
import { updatePrompted, updateUnprompted } from "./steady.js";

const pageSize = 30;
const mostWays = 8;
const patternBatch = 10_000; // keys that one request examines

let found = null; // begin, which all of its keys do; cursor, for the rest; complete
/** @type {Promise<void> | null} */
let loading = null;
let page = 0;
let expiry = 0; // the timer for the first TTL on the page
let asked = 0; // counts, so that an answer which comes late is dropped

export function begin() {
  byId("limits").textContent = limits();
  byId("limits").hidden = !limits();
  byId("new").hidden = !may("write");
  byId("database").replaceChildren(...Array.from({ length: databases }, (_, db) => el("option", { value: db }, `Database ${db}`)));
  byId("database").onchange = ({ target }) => (location.hash = link("", Number(target.value)));
  byId("find").hidden = byId("range").hidden = !may("read");
  byId("prefix").value = prefix();
  onSelect(search);
  byId("delete-range").onclick = () => deleteSelection().then(refresh);
  byId("find").onsubmit = (event) => {
    event.preventDefault();
    refresh();
  };
  byId("more").onclick = () => turn(page + 1);
  byId("back").onclick = () => turn(page - 1);
  search();
}

/**
 * Lists the keys that the filter selects.
 * @param {number} at the page
 * @param {boolean} prompted false for a live update
 */
export function search(at = 0, prompted = true) {
  byId("database").value = database();
  byId("new").hash = link("new");
  if (!may("read")) return;
  const [begin, pattern] = [byId("prefix").value, byId("pattern").value !== ""];
  follow(database() === 0 ? begin : null, update); // only database 0 can be watched
  return turn(at, { begin, pattern, db: database(), query: selection(), keys: [], cursor: "", complete: false, requests: 0 }, prompted);
}

// update follows a change. It neither interrupts nor repeats a long search for a pattern.
async function update() {
  while (loading) await loading;
  if (!found?.pattern || found.requests === 1) await search(page, false);
}

// refresh lists the same page again.
export const refresh = () => search(page);

// turn shows a page, and asks for as many keys as that takes.
function turn(to, of = found, prompted = true) {
  const number = ++asked;
  return (loading = load(to, of, number, prompted).finally(() => number === asked && (loading = null)));
}

async function load(to, of, number, prompted) {
  const updateResults = prompted ? updatePrompted : updateUnprompted;
  const lacks = () => !of.complete && of.keys.length < (to + 1) * pageSize;
  const path = `v1/keys?${of.query}&db=${of.db}`;
  try {
    while (lacks()) {
      const answer = await askJSON(`${path}&${of.pattern ? `limit=${patternBatch}&sort=false` : "sort=true"}&cursor=${encodeURIComponent(of.cursor)}`);
      if (number !== asked) return;
      const keys = answer.keys.map((entry) => ({ ...entry, text: show(fromListed(entry)) }));
      of = { ...of, ...answer, keys: [...of.keys, ...keys], requests: of.requests + 1 };
      // A pattern may have to examine every key, which is much faster unsorted. Short results are sorted here.
      if (of.pattern && of.complete && (of.requests === 1 || of.keys.length <= pageSize)) of.keys.sort((a, b) => (a.text < b.text ? -1 : 1));
      if (prompted) updateResults(byId("results"), pageUpdate(to, of, lacks()));
    }
    if (!of.complete && !of.sample && !of.pattern) {
      of = { ...of, sample: (await askJSON(`${path}&sort=false`)).keys };
      if (number !== asked) return;
    }
    updateResults(byId("results"), pageUpdate(to, of, false));
  } catch (problem) {
    if (number !== asked) return;
    updateResults(byId("results"), { render: () => byId("page").replaceChildren(problem.message), arrangement: problem.message });
  }
}

/**
 * @param {number} to the page; the last one is shown if there are fewer
 * @param {Record<string, any>} of the listing
 * @param {boolean} looking whether more keys are being loaded
 * @returns {import("./steady.js").Update}
 */
function pageUpdate(to, of, looking) {
  const pages = Math.ceil(of.keys.length / pageSize);
  const at = Math.min(to, Math.max(0, pages - 1));
  const names = keysOfPage(of, at).map(({ text }) => text);
  const prefixes = ways(of).map((button) => button.textContent);
  return { render: () => showPage(at, of, looking), arrangement: [names, prefixes, at, pages, of.complete, looking] };
}

/** @type {(of: Record<string, any>, at: number) => Record<string, any>[]} */
const keysOfPage = (of, at) => of.keys.slice(at * pageSize, (at + 1) * pageSize);

/**
 * Reports whether two lists of elements have the same identities.
 * @param {ArrayLike<Element>} shown
 * @param {Element[]} next
 * @param {(element: Element) => string} identity
 */
const alike = (shown, next, identity) => shown.length === next.length && next.every((e, i) => identity(e) === identity(shown[i]));

/**
 * Keeps the links if the keys are the same, because a live update must not swallow a click.
 * @param {HTMLElement[]} rows
 */
function showRows(rows) {
  const shown = byId("list").children;
  if (!alike(shown, rows, (row) => row.firstChild.hash)) return byId("list").replaceChildren(...rows);
  rows.forEach((row, i) => shown[i].lastChild.replaceWith(row.lastChild));
}

function showPage(at, of, looking) {
  const begin = found?.begin;
  found = of;
  page = at;
  const shown = keysOfPage(of, page);
  const focused = byId("list").querySelector("a:focus")?.hash;
  showRows(shown.map(showKey));
  [...byId("list").querySelectorAll("a")].find((a) => a.hash === focused)?.focus({ preventScroll: true });
  clearTimeout(expiry); // the watch does not scan for existing TTLs
  const left = Math.min(...shown.map(({ expires }) => (expires ? Date.parse(expires) - Date.now() : Infinity)));
  if (left < 2 ** 31) expiry = setTimeout(update, Math.max(left, 1000));
  byId("page").replaceChildren(...list(looking ? "Loading …" : describe()));
  byId("more").hidden = looking || (of.complete && (page + 1) * pageSize >= of.keys.length);
  byId("delete-range").hidden = !may("write") || !of.query;
  byId("delete-range").classList.toggle("vacant", of.keys.length === 0);
  byId("back").hidden = page === 0;
  const buttons = ways(of);
  if (!alike(byId("ways").children, buttons, (button) => button.textContent) || begin !== of.begin) byId("ways").replaceChildren(...buttons);
  mark();
}

function showKey(entry) {
  const left = entry.expires && Date.parse(entry.expires) - Date.now();
  return el("li", {}, el("a", { href: link(`key/${fromListed(entry)}`) }, el("bdi", {}, entry.text)),
    el("small", {}, entry.type && `${entry.type} · `, bytes(entry.size), left && ` · ${duration(left)} left`));
}

function describe() {
  const { keys, complete, begin } = found;
  if (keys.length > pageSize) return `Page ${count(page + 1)}${complete ? ` of ${count(Math.ceil(keys.length / pageSize))}` : ""}`;
  if (keys.length > 0) return "";
  if (byId("range-start").value || byId("range-end").value) return "No keys are in this range.";
  if (found.pattern) return "No keys match this pattern.";
  if (begin) return /[*?]/.test(begin) ? "No keys have this prefix. Wildcards belong in the pattern." : "No keys have this prefix.";
  if (found.db > 0) return `Database ${found.db} is empty.`;
  return ["There are no keys yet. Create one here, or run ",
    el("code", {}, `curl -X PUT -d 'good morning' ${new URL("v1/kv/greeting", location.href)}`)];
}

// ways returns buttons that lead to what many of the keys begin with, up to the next slash or
// colon, and back. An unsorted page serves as a sample of a long listing.
function ways({ keys, sample = keys, begin }) {
  const steps = sample.map(({ key }) => key?.slice(begin.length).match(/^[^\p{C}]*?[/:]/u)?.[0]).filter(Boolean);
  const groups = [...Map.groupBy(steps, (step) => step)].filter(([, same]) => same.length > 1);
  const most = groups.sort(([, a], [, b]) => b.length - a.length).slice(0, mostWays).map(([step]) => step);
  const back = begin.replace(/[^/:]*[/:]?$/, "");
  return [
    begin !== prefix() && way(back.startsWith(prefix()) ? back : prefix(), "Back to "),
    ...most.sort(order).map((step) => way(begin + step)),
  ].filter(Boolean);
}

const way = (to, before = "") => el("button", { click: () => {
  byId("prefix").value = to;
  byId("ways").focus();
  search();
} }, before, el("bdi", {}, to || "all keys"));

// mark shows which key is open.
export function mark() {
  for (const a of byId("list").querySelectorAll("a")) {
    if (a.hash === location.hash) a.setAttribute("aria-current", "true");
    else a.removeAttribute("aria-current");
  }
}
