// What the key browser shows, and its URL: #[DB/][new|key/KEY][?prefix=P&separator=S&page=N].

import { colon, foldersOf, slash, slashAndColon } from "./folder.js";
import { fromBytes, toBytes } from "./key.js";

/**
 * @typedef {object} Place Its strings are percent-encoded, as in key.js.
 * @property {number} db
 * @property {string} panel "new", "key/KEY" or ""
 * @property {string} prefix the folder, perhaps followed by the start of a name
 * @property {string} match
 * @property {string} start
 * @property {string} end
 * @property {string} [separator] one byte for each separator, or "" for no folders; undefined only in a link, for the default
 * @property {number} page from 1
 */

export const databases = 16;
const parameters = ["prefix", "match", "start", "end", "separator", "page"];

/** @type {Place} */
export const home = { db: 0, panel: "", prefix: "", match: "", start: "", end: "", separator: undefined, page: 1 };

/** @type {Place} the current one */
export const place = parse(location.hash);

/** @returns {number} the database that the key browser and the command line use */
export const database = () => place.db;

/** @type {(other: Place) => boolean} whether the current place has the same panel */
export const isOpen = ({ db, panel }) => db === place.db && panel === place.panel;

/** @type {(changes?: Partial<Place>) => string} the fragment of the current place with some changes */
export function link(changes) {
  const to = { ...place, ...changes };
  const path = to.db ? `${to.db}/${to.panel}` : to.panel;
  const query = parameters.filter((name) => to[name] !== home[name]).map((name) => `${name}=${to[name]}`).join("&");
  return query ? `#${path}?${query}` : `#${path}`;
}

/** @type {(db: number) => string} keeps the filter, but not the separator, which may differ between databases */
export const databaseLink = (db) => link({ db, panel: "", separator: undefined, page: 1 });

/** @type {(changes?: Partial<Place>) => void} changes the place without a new history entry */
export function amend(changes) {
  Object.assign(place, changes);
  history.replaceState(null, "", link());
}

/** @type {(fragment: string) => Place} ignores invalid parameters, and puts a key without any into its folder */
export function parse(fragment) {
  const [, db = 0, panel, query = ""] = fragment.match(/^#?(?:(\d+)\/)?([^?]*)(?:\?(.*))?$/);
  const to = { ...home, db: db < databases ? Number(db) : 0, panel };
  for (const [, name, value] of query.matchAll(/([^&=]+)=([^&]*)/g)) {
    if (parameters.includes(name)) to[name] = fromBytes(toBytes(value));
  }
  to.page = Math.max(1, parseInt(to.page, 10) || 1);
  if (![slash, colon, ""].includes(to.separator)) to.separator = slashAndColon;
  if (!panel.startsWith("key/")) return to;
  const key = fromBytes(toBytes(panel.slice("key/".length)));
  to.panel = `key/${key}`;
  if (!query) to.prefix = foldersOf(key, to.separator).at(-1);
  return to;
}
