// The key browser: keeps the list in step with the place and with the cluster.

import { byId, el } from "./dom.js";
import { extend, missing, newListing } from "./listing.js";
import { follow } from "./live.js";
import { databaseLink, databases, link, place } from "./place.js";
import { bindFilter, deleteSelection, selectedPrefix } from "./range.js";
import { pageOf, showPage } from "./results.js";
import { limits, may } from "./session.js";
import { updatePrompted, updateUnprompted } from "./steady.js";

/** @typedef {import("./listing.js").Listing} Listing */

/** @type {Listing | null} */
let found = null;
/** @type {Promise<void> | null} */
let loading = null;
let expiry = 0; // the timer for the first TTL on the page
let asked = 0; // counts, so that an answer which comes late is dropped

export function begin() {
  byId("limits").textContent = limits();
  byId("limits").hidden = !limits();
  byId("new").hidden = !may("write");
  byId("database").replaceChildren(...Array.from({ length: databases }, (_, db) => el("option", { value: db }, `Database ${db}`)));
  byId("database").onchange = ({ target }) => location.assign(databaseLink(Number(target.value)));
  byId("separator").onchange = ({ target }) => location.assign(link({ separator: target.value, page: 1 }));
  for (const id of ["find", "range", "results"]) byId(id).hidden = !may("read");
  byId("delete-range").onclick = () => deleteSelection().then(refresh);
  byId("find").onsubmit = (event) => {
    event.preventDefault();
    refresh();
  };
  for (const id of ["back", "more"]) byId(id).onclick = ({ target }) => location.assign(link({ page: Number(target.value) }));
  found = null; // It may belong to another token.
  showPlace();
}

/** Follows a change of the URL. Turning a page or opening a key reuses the rows that were already read. */
export function showPlace() {
  bindFilter(refresh);
  const wanted = newListing();
  search(wanted.query === found?.query ? found : wanted, true);
}

// refresh lists the same page again.
export const refresh = () => search(newListing(), true);

// update follows a change. It neither interrupts nor repeats a long search for a pattern.
async function update() {
  while (loading) await loading;
  if (!found.hasPattern || found.requests <= 1) await search(newListing(), false);
}

function showControls() {
  byId("database").value = place.db;
  byId("separator").value = place.separator;
  byId("new").href = link({ panel: "new" });
  byId("close")?.setAttribute("href", link({ panel: "" }));
}

/** @type {(listing: Listing, prompted: boolean) => Promise<void>} prompted is false for a live update */
async function search(listing, prompted) {
  if (prompted) showControls();
  if (!may("read")) return;
  follow(place.db === 0 ? selectedPrefix() : null, update); // only database 0 can be watched
  const number = ++asked;
  found = listing;
  byId("list").ariaBusy = prompted;
  loading = load(number, prompted);
  await loading;
  if (number === asked) loading = null;
}

/** @type {(number: number, prompted: boolean) => Promise<void>} reads until the page is full or a newer search starts */
async function load(number, prompted) {
  try {
    while (missing(found, place.page) > 0) {
      const longer = await extend(found, place.page);
      if (number !== asked) return;
      found = longer;
      if (prompted && missing(found, place.page) > 0) present(pageOf(found), prompted);
    }
    present(pageOf(found), prompted);
  } catch (problem) {
    if (number !== asked) return;
    if (prompted) present({ ...pageOf(found), status: problem.message }, prompted);
    else updateUnprompted(byId("results"), { render: () => byId("page").replaceChildren(problem.message), arrangement: problem.message });
  }
}

/** @type {(page: import("./results.js").Page, prompted: boolean) => void} */
function present(page, prompted) {
  const updateResults = prompted ? updatePrompted : updateUnprompted;
  const arrangement = { ...page, rows: page.rows.map(({ key }) => key) };
  updateResults(byId("results"), { render: () => showPage(page, prompted), arrangement });
  byId("list").ariaBusy = false;
  clearTimeout(expiry); // the watch does not scan for existing TTLs
  const left = Math.min(...page.rows.map(({ expires }) => (expires ? Date.parse(expires) - Date.now() : Infinity)));
  if (left < 2 ** 31) expiry = setTimeout(update, Math.max(left, 1000));
}
