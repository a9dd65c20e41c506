// The table that shows and edits a hash, list, set or sorted set, one page at a time.

import { count, el, list, plural } from "./dom.js";
import { fromRows, toCell, toRows } from "./elements.js";

/** @typedef {import("./elements.js").CollectionType} CollectionType */

/** @type {Record<CollectionType, {name: string, columns: string[]}>} */
export const types = {
  hash: { name: "Hash", columns: ["Field", "Value"] },
  list: { name: "List", columns: ["Item"] },
  set: { name: "Set", columns: ["Member"] },
  zset: { name: "Sorted set", columns: ["Member", "Score"] },
};

const pageSize = 20;

export class CollectionEditor {
  element = el("div", { class: "collection" });
  changed = false;
  #type;
  #rows;
  #readonly;
  #page = 0;

  /**
   * @param {CollectionType} type
   * @param {Uint8Array} json empty for a new key
   * @param {boolean} readonly
   */
  constructor(type, json, readonly) {
    this.#type = types[type];
    this.#readonly = readonly;
    this.#rows = json.length ? toRows(json) : [this.#blankRow()];
    this.#show(0);
  }

  /**
   * @returns {Uint8Array} the edited collection as JSON
   * @throws {Error} with a message for the user
   */
  json() {
    if (!this.#rows.length) throw new Error("A collection cannot be empty. Add an element, or delete the key.");
    return fromRows(this.#rows);
  }

  #blankRow() {
    return this.#type.columns.map((column) => (column === "Score" ? 0 : ""));
  }

  /** @param {number} page from 0; limited to the last page */
  #show(page) {
    const { name, columns } = this.#type;
    const noun = columns[0].toLowerCase();
    const last = Math.max(0, Math.ceil(this.#rows.length / pageSize) - 1);
    this.#page = page = Math.min(page, last);
    const first = page * pageSize;
    const turn = (label, to) => el("button", { name: label, click: () => {
      this.#show(to);
      this.element.querySelector(`[name=${label}]`)?.focus();
    } }, label);
    this.element.replaceChildren(...list(
      el("h4", {}, `${name} · ${plural(this.#rows.length, noun)}`),
      el("table", {},
        el("thead", {}, el("tr", {}, el("th", {}, "#"), columns.map((column) => el("th", {}, column)), !this.#readonly && el("td", { class: "remove" }))),
        el("tbody", {}, this.#rows.slice(first, first + pageSize).map((_, i) => this.#row(first + i)))),
      el("div", { class: "actions" },
        !this.#readonly && el("button", { id: "add-element", click: () => this.#add() }, `Add ${noun}`),
        last > 0 && el("span", { class: "note" }, `Page ${count(page + 1)} of ${count(last + 1)}`),
        page > 0 && turn("Back", page - 1),
        page < last && turn("Next", page + 1))));
  }

  /** @param {number} index */
  #row(index) {
    const row = this.#rows[index];
    const cells = this.#type.columns.map((column, i) => {
      const { kind, text } = toCell(row[i]);
      const input = ({ target }) => {
        row[i] = { kind, text: target.value };
        this.changed = true;
      };
      return el("td", {},
        el("textarea", { "aria-label": `${column} ${index}`, rows: 1, spellcheck: "false", readonly: this.#readonly, input }, text),
        kind === "hex" && el("small", {}, "hexadecimal"));
    });
    return el("tr", {}, el("td", { class: "note" }, index), cells, !this.#readonly &&
      el("td", {}, el("button", { class: "quiet", "aria-label": `Remove ${index}`, title: "Remove", click: () => this.#remove(index) }, "×")));
  }

  #add() {
    this.#rows.push(this.#blankRow());
    this.changed = true;
    this.#show(Infinity);
    this.element.querySelector("tr:last-child textarea").focus();
  }

  /** @param {number} index */
  #remove(index) {
    this.#rows.splice(index, 1);
    this.changed = true;
    this.#show(this.#page);
    this.element.querySelector("#add-element").focus({ preventScroll: true });
  }
}
