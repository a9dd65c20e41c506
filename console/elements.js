// Reads and changes the elements of one collection.

import { bytesOf, command } from "./redis.js";
import * as scripts from "./scripts.js";

/** @typedef {"hash" | "list" | "set" | "zset" | "stream" | "pending"} Kind "pending" is a group's pending entries */
/** @typedef {{cursor: string | number, skip?: number, count?: number}} Position */
/** @typedef {{head: Uint8Array, size: number, digest: string}} Cell a string, of which head may be only the start */
/**
 * @typedef {object} Row
 * @property {string | number | null} at its index or stream ID
 * @property {Cell[]} cells
 * @property {number} omitted the strings of a stream entry that have no cell
 * @property {string} neighbors
 * @property {number} storedExpiry a hash field's expiry time by the cluster's clock, in Unix milliseconds, or -1
 * @property {number} expires the same time by the browser's clock, or 0
 * @property {number} total the collection's length when the row was read
 * @property {{position: Position, search: string}} source reads the row again
 */

const pageSize = 25;
const pageBytes = 16 << 20; // of whole elements; no further batch is read above it
const searchBatch = 2000;

const refusals = {
  changed: "Another client has changed, moved or removed this element. Nothing was changed.",
  "element exists": "This element already exists. Nothing was changed.",
  "key exists": "This key already exists. Nothing was changed.",
};

export class Elements {
  /**
   * @param {Kind} kind
   * @param {Uint8Array} key
   * @param {number} db
   * @param {Uint8Array | ""} group
   */
  constructor(kind, key, db, group = "") {
    Object.assign(this, { kind, key, db, group });
  }

  /** @type {(position: Position, search: string, limit: number, digest?: string) => Promise<any>} */
  #read = ({ cursor, count, skip = 0 }, search, limit, digest = "") =>
    command(["EVAL_RO", scripts.read, 1, this.key, this.kind, cursor, count, search, skip, limit, digest, this.group], this.db);

  /**
   * Reads batches until a page is full. Batches shrink if the node lacks the memory or time for them.
   * @param {Position} position
   * @param {string} search
   * @param {(examined: number) => boolean} proceed called between batches
   * @returns {Promise<{total: number, rows: Row[], next: Position | null}>}
   */
  async page(position, search, proceed) {
    const page = { total: 0, rows: [], next: { count: search ? searchBatch : pageSize, ...position } };
    const full = () => page.rows.length >= pageSize || page.rows.flatMap(({ cells }) => cells).reduce((sum, { size }) => sum + size, 0) > pageBytes;
    for (let examined = 0; page.next && !full() && proceed(examined); ) {
      const from = page.next;
      try {
        const [total, rows, cursor, skip, count] = await this.#read(from, search, pageSize - page.rows.length);
        page.rows.push(...rows.map(([at, neighbors, strings, cells, storedExpiry = -1, left = 0]) => ({
          at, neighbors, total, omitted: strings - cells.length,
          storedExpiry, expires: storedExpiry > 0 ? Date.now() + left : 0,
          cells: cells.map(([head, size, digest]) => ({ head: bytesOf(head), size, digest })),
          source: { position: at === null ? from : { cursor: at, count: 1 }, search: at === null ? search : "" },
        })));
        Object.assign(page, { total, next: cursor === null ? null : { cursor, skip, count: from.count } });
        examined += count;
      } catch (problem) {
        if (from.count === 1 || ![409, 413, 429, 504].includes(problem.status)) throw problem;
        page.next = { cursor: from.cursor, count: Math.ceil(from.count / 8) };
      }
    }
    return page;
  }

  /**
   * @param {Row} row
   * @param {Cell} cell
   * @returns {Promise<Uint8Array>} all bytes of the cell
   */
  async whole({ source }, { head, size, digest }) {
    if (head.length === size) return head;
    const text = await this.#read(source.position, source.search, 0, digest);
    if (text === null) throw new Error(refusals.changed);
    return bytesOf(text);
  }

  /** @type {(script: string, args: import("./redis.js").Argument[]) => Promise<void>} */
  #write = async (script, args) => {
    const outcome = await command(["EVAL", script, 1, this.key, this.kind, ...args], this.db);
    if (outcome !== "ok") throw new Error(refusals[outcome]);
  };

  /**
   * @param {import("./redis.js").Argument[]} strings
   * @param {{ttl: number | ""}} [newKey] given if the key must not exist; ttl is in milliseconds
   */
  add(strings, newKey) {
    return this.#write(scripts.add, [newKey ? "new" : "", newKey?.ttl ?? "", ...strings]);
  }

  /**
   * @param {Row} row
   * @param {Uint8Array[]} strings the new contents, without a hash's field; none to remove the element
   * @param {number | ""} [ttl] a hash field's new TTL in milliseconds, or "" for none; if omitted, the TTL is kept
   */
  async change(row, strings, ttl) {
    if (this.kind === "stream") return command(["XDEL", this.key, row.at], this.db);
    if (this.kind === "pending") return command(["XACK", this.key, this.group, row.at], this.db);
    const name = this.kind === "list" ? row.at : await this.whole(row, row.cells[0]);
    const expiry = ttl === undefined ? [] : [row.storedExpiry, ttl];
    return this.#write(scripts.change, [name, row.cells.at(-1).digest, row.neighbors, row.total, ...strings, ...expiry]);
  }
}
