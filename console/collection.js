// The table of a collection's elements: one page at a time, with search and single-element edits.

import { bytes as inBytes, count, duration, el, list, question } from "./dom.js";
import { newElement, plainField, stringField, ttlField } from "./fields.js";
import { fromBytes, show } from "./key.js";
import { explain } from "./redis.js";
import { may } from "./session.js";
import { countdown } from "./ttl.js";
import { textOf } from "./value.js";

/** @typedef {import("./elements.js").Row} Row */

/**
 * at names the column of a row's index or ID, and first is the cursor of the first page.
 * @type {Record<import("./elements.js").Kind, {name: string, columns: string[], at?: string, first: string, search: string}>}
 */
export const kinds = {
  hash: { name: "Hash", columns: ["Field", "Value"], first: "0", search: "Search fields: text or pattern" },
  list: { name: "List", columns: ["Element"], at: "Index", first: "0", search: "Search for text" },
  set: { name: "Set", columns: ["Member"], first: "0", search: "Search members: text or pattern" },
  zset: { name: "Sorted set", columns: ["Member", "Score"], at: "Rank", first: "0", search: "Search members: text or pattern" },
  stream: { name: "Stream", columns: ["Fields"], at: "ID", first: "+", search: "Search for text" },
  pending: { name: "Pending entries", columns: ["Consumer", "Idle", "Deliveries"], at: "ID", first: "-", search: "Search consumers" },
};

/** @type {(bytes: Uint8Array) => string} */
export const readable = (bytes) => textOf(bytes)?.replace(/\r(?!\n)/g, "↵") ?? show(fromBytes(bytes));

/** @param {import("./elements.js").Cell} cell */
const preview = ({ head, size }) => [head.length < size && el("em", { class: "note" }, `${inBytes(size)}: `), el("bdi", {}, readable(head))];

export class CollectionTable {
  #elements;
  #kind;
  #changed;
  #loading;
  /** @type {import("./elements.js").Position[]} the start of this page and of those before it */
  #trail = [];
  #search = "";
  #loads = 0; // lets a newer load cancel an older one
  #title = el("h4", { tabindex: "-1" });
  #rows = el("tbody");
  #form = el("form", { class: "element" });
  #said = el("p", { class: "said", role: "status" });
  #pager = el("span", { class: "note", role: "status" }, "Loading …");
  #back = el("button", { name: "back", hidden: true, click: () => this.#load(this.#trail.slice(0, -1)) }, "Back");
  #next = el("button", { name: "next", hidden: true }, "Next");

  /**
   * @param {import("./elements.js").Elements} elements
   * @param {() => void} changed called after each write
   * @param {() => void} loading called whenever a page is read
   */
  constructor(elements, changed, loading = () => {}) {
    const { name, columns, at, first, search } = (this.#kind = kinds[elements.kind]);
    this.#elements = elements;
    this.#changed = changed;
    this.#loading = loading;
    const input = (label, more) => el("input", { type: "search", "aria-label": label, placeholder: label, autocapitalize: "off", ...more });
    const text = input(search);
    const start = input(`From ${at === "ID" ? at : at?.toLowerCase()}`, { class: "start", hidden: !at, pattern: at === "ID" ? "\\d+(-\\d+)?" : "-?\\d{1,15}" });
    const find = (event) => {
      event.preventDefault();
      this.#search = text.value;
      if (elements.kind === "zset" && text.value) start.value = ""; // a search is not in rank order
      this.#load([{ cursor: start.value || first }]);
    };
    this.#title.textContent = name;
    this.element = el("div", { class: `collection stack ${elements.kind}` }, this.#title,
      el("form", { class: "filter", role: "search", submit: find }, text, start, el("button", {}, "Search")),
      el("div", { class: "actions" },
        may("write") && elements.kind !== "pending" && el("button", { name: "add", click: () => this.#add() }, "Add"),
        el("button", { name: "refresh", click: () => this.#load(this.#trail) }, "Refresh"), this.#pager, this.#back, this.#next),
      this.#form, this.#said,
      el("div", { class: "scrolls" }, el("table", {},
        el("thead", {}, el("tr", {}, at && el("th", { class: "at" }, at), columns.map((column) => el("th", {}, column)), el("td", { class: "do" }))),
        this.#rows)));
    this.#load([{ cursor: first }]);
  }

  /** @param {import("./elements.js").Position[]} trail */
  async #load(trail) {
    const load = ++this.#loads;
    this.#trail = trail;
    this.#loading();
    const proceed = (examined) => {
      if (load !== this.#loads || (examined > 0 && !this.element.isConnected)) return false;
      if (examined > 0 && this.#search) this.#pager.textContent = `Searching … ${count(examined)}`;
      return true;
    };
    try {
      const { total, rows, next } = await this.#elements.page(trail.at(-1), this.#search, proceed);
      if (load !== this.#loads) return;
      const focused = document.activeElement;
      this.#title.textContent = `${this.#kind.name} · ${total.toLocaleString("en")}`;
      this.#rows.replaceChildren(...rows.map((row) => this.#row(row)));
      this.#pager.textContent = rows.length ? `Page ${count(trail.length)}` : this.#search ? "No matches." : "No elements.";
      this.#back.hidden = trail.length === 1;
      this.#next.hidden = !next;
      this.#next.onclick = () => this.#load([...trail, next]);
      if (focused.hidden) this.#title.focus();
    } catch (problem) {
      if (load === this.#loads) this.#pager.textContent = problem.message;
    }
  }

  /** @param {Row} row */
  #row(row) {
    const { kind } = this.#elements;
    const name = String(row.at ?? readable(row.cells[0].head)).slice(0, 80);
    let cells = row.cells.map(preview);
    if (kind === "stream") cells = [cells.map((cell, i) => (i % 2 ? [cell, "\n"] : el("b", {}, cell, ": "))).flat()];
    if (kind === "pending") cells[1] = duration(Number(readable(row.cells[1].head)));
    const action = (label, click, text = label) => el("button", { class: "quiet", "aria-label": `${label} ${name}`, title: label, click }, text);
    const [verb, sign] = kind === "pending" ? ["Acknowledge", "Ack"] : ["Remove", "×"];
    const remove = async () => (await question(`${verb} ${name}?`, verb)) && this.#write(() => this.#elements.change(row, []), `${verb}d.`);
    const columns = cells.map((cell) => el("td", {}, el("div", { class: "clamp" }, cell)));
    if (row.expires) columns.at(-1).append(countdown(row.expires));
    return el("tr", {}, this.#kind.at && el("td", { class: "note" }, row.at), columns,
      el("td", { class: "do" }, kind !== "pending" && action(may("write") && kind !== "stream" ? "Edit" : "View", () => this.#edit(row)),
        may("write") && action(verb, remove, sign)));
  }

  #add() {
    const fields = newElement(this.#elements.kind);
    this.#showForm(fields.element, () => this.#write(() => this.#elements.add(fields.read()), "Added.", true));
  }

  /** @param {Row} row */
  async #edit(row) {
    const { kind } = this.#elements;
    const readonly = !may("write") || kind === "stream";
    const fields = [];
    try {
      for (const [i, cell] of row.cells.entries()) {
        const label = kind === "stream" ? ["Field", "Value"][i % 2] : this.#kind.columns[i];
        const bytes = await this.#elements.whole(row, cell);
        fields.push(label === "Score" ? plainField(label, el("input", { name: "score", value: readable(bytes), readonly }))
          : stringField(label, bytes, readonly || label === "Field"));
      }
    } catch (problem) {
      return this.#say(explain(problem), true);
    }
    const strings = () => fields.slice(kind === "hash" ? 1 : 0).map((field) => field.read());
    const ttl = kind === "hash" ? ttlField(row.expires, readonly) : null;
    const change = () => this.#elements.change(row, strings(), ttl?.isChanged() ? ttl.read() : undefined);
    const omitted = row.omitted > 0 && el("p", { class: "note" }, `${count(row.omitted / 2)} more fields are not shown.`);
    const title = row.at !== null && el("h4", {}, `${this.#kind.at} ${row.at}`);
    this.#showForm([title, fields.map(({ element }) => element), ttl?.element, omitted], !readonly && (() => this.#write(change, "Saved.", true)));
  }

  /**
   * @param {unknown} fields children for el
   * @param {false | (() => Promise<void>)} save
   */
  async #showForm(fields, save) {
    const unsaved = [...this.#form.querySelectorAll("textarea, input[name]")].some((field) => field.value !== field.defaultValue);
    if (unsaved && !(await question("You have unsaved changes.", "Discard"))) return;
    const submit = el("button", { class: "main" }, "Save");
    this.#form.onsubmit = async (event) => {
      event.preventDefault();
      if (!save) return;
      submit.disabled = true; // a double click must not push twice
      await save();
      submit.disabled = false;
    };
    this.#form.replaceChildren(...list(fields, el("div", { class: "actions" }, save && submit,
      el("button", { type: "button", name: "cancel", click: () => this.#closeForm() }, save ? "Cancel" : "Close"))));
    this.#say("");
    (this.#form.querySelector("textarea:not([readonly])") ?? this.#form.querySelector("textarea, button")).focus();
  }

  #closeForm() {
    this.#form.replaceChildren();
    this.#title.focus();
  }

  /**
   * Shows the outcome of a write together with the current page. A failure leaves the form as typed.
   * @param {() => Promise<unknown>} write
   * @param {string} done
   * @param {boolean} fromForm
   */
  async #write(write, done, fromForm = false) {
    this.#say("");
    let failure;
    try {
      await write();
      fromForm ? this.#closeForm() : this.#title.focus();
      this.#changed();
    } catch (problem) {
      failure = explain(problem);
    }
    await this.#load(this.#trail);
    this.#say(failure ?? done, Boolean(failure));
  }

  /** @type {(text: string, wrong?: boolean) => void} */
  #say(text, wrong = false) {
    this.#said.textContent = text;
    this.#said.classList.toggle("wrong", wrong);
  }
}
