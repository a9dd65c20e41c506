// Reads the keys and folders that the filter selects.

import { askJSON } from "./api.js";
import { eachOf } from "./folder.js";
import { fromListed, toBytes } from "./key.js";
import { place } from "./place.js";
import { selectedPrefix, selection } from "./range.js";
import { byteString } from "./redis.js";

/** @typedef {{key: string, isFolder: boolean, type?: string, size?: number, expires?: string}} Row key is percent-encoded */
/** @typedef {{query: string, prefix: string, separator: string, hasPattern: boolean, rows: Row[], cursor: string, complete: boolean, requests: number}} Listing */

export const pageSize = 30;
const largestBatch = 10_000; // keys that one request examines

/** @returns {Listing} that of the current place, with no rows yet. A search has no folders. */
export function newListing() {
  const isSearch = place.match || place.start || place.end;
  const separator = isSearch ? "" : place.separator;
  const query = [selection(), `db=${place.db}`, ...eachOf(separator).map((one) => `separator=${one}`)].join("&");
  return { query, prefix: selectedPrefix(), separator, hasPattern: place.match !== "", rows: [], cursor: "", complete: false, requests: 0 };
}

/** @type {(listing: Listing, page: number) => number} rows yet to read, including one that proves that a next page exists */
export const missing = ({ rows, complete }, page) => (complete ? 0 : Math.max(0, page * pageSize + 1 - rows.length));

/** @type {(entries: Record<string, any>[], isFolder: boolean) => Row[]} */
const rowsOf = (entries, isFolder) => entries.map((entry) => ({ ...entry, key: fromListed(entry), isFolder }));

/** @type {(rows: Row[]) => Row[]} in byte order and without duplicates, like the node's pages */
function sorted(rows) {
  const byName = new Map(rows.map((row) => [byteString(toBytes(row.key)), row]));
  return [...byName.keys()].sort().map((name) => byName.get(name));
}

/** @type {(listing: Listing, page: number) => Promise<Listing>} adds the rows of one request, which may be none */
export async function extend(listing, page) {
  const { query, separator, hasPattern } = listing;
  const wanted = Math.max(pageSize, missing(listing, page));
  const limit = hasPattern ? largestBatch : Math.min(largestBatch, wanted);
  // A pattern may have to examine every key, which can be much faster unsorted.
  const path = `v1/keys?${query}&limit=${limit}&sort=${!hasPattern}&cursor=${encodeURIComponent(listing.cursor)}`;
  const { keys, folders, cursor, complete } = await askJSON(path);
  const added = sorted([...rowsOf(keys, false), ...rowsOf(folders ?? [], true)]);
  const rows = [...listing.rows, ...added];
  return { ...listing, rows: rows.length <= pageSize ? sorted(rows) : rows, cursor, complete, requests: listing.requests + 1 };
}
