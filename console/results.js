// Draws one page of a listing, with its breadcrumbs.

import { byId, bytes, count, duration, el, list, put } from "./dom.js";
import { foldersOf } from "./folder.js";
import { show } from "./key.js";
import { missing, pageSize } from "./listing.js";
import { home, link, place } from "./place.js";
import { selectedPrefix, selection } from "./range.js";
import { may } from "./session.js";

/** @typedef {import("./listing.js").Listing} Listing */
/** @typedef {import("./listing.js").Row} Row */
/** @typedef {{number: number, rows: Row[], folder: string, hasNext: boolean, wider: string, status: string | (string | Node)[]}} Page */

/** @type {(listing: Listing) => Page} the page of the current place, or the last one if there are fewer */
export function pageOf(listing) {
  const pages = Math.max(1, Math.ceil(listing.rows.length / pageSize));
  const number = Math.min(place.page, pages);
  return {
    number,
    rows: listing.rows.slice((number - 1) * pageSize, number * pageSize),
    folder: foldersOf(selectedPrefix(), listing.separator).at(-1),
    hasNext: listing.complete ? number < pages : pages > 1, // The button keeps the focus while a slow page loads.
    wider: listing.complete && listing.rows.length === 0 ? containing(place.match) : "",
    status: describe(listing, number, pages),
  };
}

/**
 * Returns the pattern for the keys that contain a word, in which ?, [ and \ stand for themselves.
 * @param {string} word percent-encoded, like the result
 * @returns {string} "" if the word is empty, or already has a *
 */
function containing(word) {
  if (!word || word.includes("%2A")) return "";
  return `%2A${word.replace(/%3F|%5B|%5C/g, "%5C$&")}%2A`;
}

/** @type {(listing: Listing, number: number, pages: number) => Page["status"]} */
function describe(listing, number, pages) {
  if (missing(listing, place.page) > 0) return "Loading …";
  if (pages > 1) return `Page ${count(number)}${listing.complete ? ` of ${count(pages)}` : ""}`;
  if (listing.rows.length > 0) return "";
  if (place.start || place.end) return "No keys are in this range.";
  if (place.match) return "No keys match this pattern.";
  if (/[*?]/.test(show(place.prefix))) return "No keys have this prefix. Wildcards belong in the pattern.";
  if (selectedPrefix()) return "No keys have this prefix.";
  if (place.db > 0) return `Database ${place.db} is empty.`;
  return ["There are no keys yet. Create one here, or run ",
    el("code", {}, `curl -X PUT -H 'Content-Type: text/plain' -d 'good morning' ${new URL("v1/kv/greeting", location.href)}`)];
}

/** @type {(page: Page, prompted: boolean) => void} */
export function showPage({ number, rows, folder, hasNext, wider, status }, prompted) {
  const focused = byId("results").contains(document.activeElement) && document.activeElement;
  const folders = foldersOf(selectedPrefix(), place.separator);
  put(byId("crumbs"), folders.map(folderLink), () => folders.map(crumb));
  showRows(rows.map((row) => (row.isFolder ? folderRow(row, folder) : keyRow(row, folder))));
  byId("page").replaceChildren(...list(status));
  byId("wider").hidden = !wider;
  byId("wider").href = link({ match: wider, page: 1 });
  put(byId("wider"), wider, () => ["Search for ", el("bdi", {}, show(wider))]);
  byId("back").hidden = number === 1;
  byId("back").value = number - 1;
  byId("more").hidden = !hasNext;
  byId("more").value = number + 1;
  byId("delete-range").hidden = !may("write") || !selection();
  byId("delete-range").classList.toggle("vacant", rows.length === 0);

  const links = [...byId("list").querySelectorAll("a")];
  for (const a of links) a.ariaCurrent = a.hash === link() ? "true" : null;
  if (focused && !focused.checkVisibility()) {
    const successor = links.find((a) => a.hash === focused.hash) ?? byId("crumbs").lastChild;
    successor.focus({ preventScroll: !prompted });
  }
}

/**
 * Keeps the links if the keys are the same, because a live update must not swallow a click.
 * @param {HTMLElement[]} rows
 */
function showRows(rows) {
  const shown = byId("list").children;
  const identities = rows.map((row) => row.firstChild.outerHTML);
  put(byId("list"), identities, () => rows);
  rows.forEach((row, i) => shown[i].lastChild.replaceWith(row.lastChild));
}

/** @type {(prefix: string) => string} */
const folderLink = (prefix) => link({ ...home, db: place.db, separator: place.separator, prefix });

/** @type {(key: string, folder: string) => HTMLElement} a key that is named like its folder keeps its whole name */
const nameIn = (key, folder) => el("bdi", {}, show(key.slice(folder.length) || key));

/** @type {(folder: string, i: number, folders: string[]) => HTMLElement} */
function crumb(folder, i, folders) {
  const isLast = i === folders.length - 1;
  return el("a", { href: folderLink(folder), "aria-current": isLast && "location" }, folder ? nameIn(folder, folders[i - 1]) : "All keys");
}

/** @type {(row: Row, folder: string) => HTMLElement} */
const folderRow = ({ key }, folder) => el("li", { class: "folder" },
  el("a", { href: folderLink(key), title: show(key) }, nameIn(key, folder)),
  el("small", {}, "folder"));

/** @type {(row: Row, folder: string) => HTMLElement} */
function keyRow({ key, type, size, expires }, folder) {
  const left = expires && Date.parse(expires) - Date.now();
  return el("li", {},
    el("a", { href: link({ panel: `key/${key}` }), title: show(key) }, nameIn(key, folder)),
    el("small", {}, type && `${type} · `, bytes(size), left && ` · ${duration(left)} left`));
}
