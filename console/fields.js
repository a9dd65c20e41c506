// The form fields of one collection element.

import { bytes as inBytes, el } from "./dom.js";
import { formatTTL, parseTTL } from "./ttl.js";
import * as value from "./value.js";

/** @typedef {{element: HTMLElement, read: () => Uint8Array | string | number}} Field read throws an Error for invalid input */

/**
 * Edits a string as text or in hexadecimal. Untouched bytes are returned as they are.
 * @param {string} label
 * @param {Uint8Array} bytes
 * @param {boolean} readonly
 * @returns {Field}
 */
export function stringField(label, bytes = new Uint8Array(), readonly = false) {
  let shown = value.open(bytes, "");
  if (shown.kind === "large") return fileField(label, bytes, readonly);
  const area = el("textarea", { "aria-label": label, class: shown.kind, spellcheck: "false", autocapitalize: "off", readonly }, shown.text);
  const note = el("span", {}, shown.ends?.note);
  const read = () => (area.value === shown.text ? bytes : value.close(shown, area.value, ""));
  const convert = ({ target }) => {
    try {
      bytes = read();
      const next = target.checked ? { kind: "hex", text: value.hexOf(bytes) } : value.open(bytes, "");
      if (next.kind !== "large") shown = next;
      area.value = shown.text;
      area.className = shown.kind;
      note.textContent = shown.ends?.note ?? "";
    } catch {} // invalid hexadecimal stays as typed, and saving it reports the error
    target.checked = shown.kind === "hex";
  };
  const hex = el("input", { type: "checkbox", "aria-label": `${label} in hexadecimal`, checked: shown.kind === "hex", change: convert });
  return { read, element: el("div", { class: "field" }, el("small", {}, label, note), el("label", {}, hex, " Hex"), area) };
}

/** @type {(label: string, bytes: Uint8Array, readonly: boolean) => Field} */
function fileField(label, bytes, readonly) {
  const note = el("p", { class: "note" }, `${label}: ${inBytes(bytes.length)}, too large to show.`);
  const upload = async ({ target: { files: [file] } }) => {
    if (!file) return;
    try {
      bytes = await value.readFile(file);
      note.textContent = `${label}: ${file.name}, ${inBytes(file.size)}, not saved yet.`;
    } catch (problem) {
      note.textContent = problem.message;
    }
  };
  const input = el("input", { type: "file", name: "file", change: upload }); // only a named input counts as an unsaved change
  return { read: () => bytes, element: el("div", { class: "actions" }, note,
    el("button", { type: "button", click: () => value.download(bytes, label) }, "Download"),
    !readonly && el("label", { class: "button" }, "Upload", input)) };
}

/**
 * Edits the TTL of a hash field. read returns milliseconds, or "" for none.
 * @param {number} expires in Unix milliseconds, or 0
 * @param {boolean} readonly
 * @returns {Field & {isChanged: () => boolean}}
 */
export function ttlField(expires = 0, readonly = false) {
  const input = el("input", { name: "field-ttl", value: formatTTL(expires), placeholder: "no TTL, or 90s, 12h, 7d", autocapitalize: "off", readonly });
  return { element: el("label", {}, "Field expires in", input), read: () => parseTTL(input.value), isChanged: () => input.value !== input.defaultValue };
}

/** @type {(label: string, control: HTMLInputElement | HTMLSelectElement) => Field} */
export const plainField = (label, control) => ({ element: el("label", {}, label, control), read: () => control.value.trim() });

/**
 * Returns the fields of a new element.
 * @param {import("./elements.js").Kind} kind
 * @returns {{element: HTMLElement, read: () => (Uint8Array | string | number)[]}}
 */
export function newElement(kind) {
  const pair = () => [stringField("Field"), stringField("Value")];
  const fields = {
    hash: () => [...pair(), ttlField()],
    list: () => [stringField("Element"), plainField("Add at the", el("select", {}, el("option", {}, "tail"), el("option", {}, "head")))],
    set: () => [stringField("Member")],
    zset: () => [stringField("Member"), plainField("Score", el("input", { name: "score", value: "0" }))],
    stream: () => [plainField("ID", el("input", { name: "id", value: "*" })), ...pair()],
  }[kind]();
  const more = ({ target }) => {
    fields.push(...pair());
    target.before(...fields.slice(-2).map(({ element }) => element));
  };
  return {
    element: el("div", { class: "stack" }, fields.map(({ element }) => element),
      kind === "stream" && el("button", { type: "button", click: more }, "Another field")),
    read: () => fields.map((field) => field.read()),
  };
}
