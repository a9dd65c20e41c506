// Converts between a collection's JSON and the rows that the console edits.

import * as value from "./value.js";

/** @typedef {"hash" | "list" | "set" | "zset"} CollectionType */
/** @typedef {string | number | {b64: string}} Scalar */
/** @typedef {{kind: "text" | "hex", text: string}} Cell */

const utf8 = new TextEncoder();

/**
 * @param {Uint8Array} json
 * @returns {Scalar[][]} one row per element
 */
export function toRows(json) {
  const elements = JSON.parse(new TextDecoder().decode(json));
  return Array.isArray(elements) ? elements.map((element) => [element].flat()) : Object.entries(elements);
}

/**
 * @param {(Scalar | Cell)[][]} rows
 * @returns {Uint8Array} JSON
 * @throws {Error} if a cell is not valid hexadecimal
 */
export const fromRows = (rows) =>
  utf8.encode(JSON.stringify(rows.map((row) => (row.length === 1 ? toScalar(row[0]) : row.map(toScalar)))));

/**
 * Uses hexadecimal for anything that a text field would alter.
 * @param {Scalar | Cell} content
 * @returns {Cell}
 */
export function toCell(content) {
  if (content.kind) return content;
  const bytes = content.b64 ? Uint8Array.from(atob(content.b64), (c) => c.charCodeAt(0)) : utf8.encode(String(content));
  const text = value.textOf(bytes);
  return text === null ? { kind: "hex", text: value.hexOf(bytes) } : { kind: "text", text };
}

/**
 * @param {Scalar | Cell} content
 * @returns {Scalar}
 */
function toScalar(content) {
  if (content.kind !== "hex") return content.text ?? content;
  return { b64: btoa(Array.from(value.close(content, content.text), (byte) => String.fromCharCode(byte)).join("")) };
}
