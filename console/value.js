// Values as people see and edit them: text, JSON, bytes in hexadecimal, or an image.

import { lineEndsOf, toEditable, toStored } from "./lineends.js";

// Images that a browser draws and that run nothing. SVG is not among them.
const images = ["image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp"];

// largestHex is how many bytes are edited as hexadecimal at most.
const largestHex = 64 << 10;

/** The size in bytes above which a value is downloaded and uploaded instead of shown. */
export const largestText = 1 << 20;

export const media = (type) => (type ?? "").split(";")[0].trim().toLowerCase();

/** @param {string} type */
export const isImage = (type) => images.includes(media(type));

const isJSON = (type) => /[/+]json$/.test(media(type));

// textOf returns bytes as text, or null if they are binary.
export function textOf(bytes) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return text.includes("\0") ? null : text;
  } catch {
    return null;
  }
}

// formatJSON sets JSON anew with an indent, or without any space for "". Numbers and the order of
// members stay as they are, which JSON.parse would change. It returns null for what is no JSON.
export function formatJSON(text, indent) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  const line = (depth) => (indent ? "\n" + indent.repeat(depth) : "");
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g);
  let out = "";
  let depth = 0;
  tokens.forEach((token, i) => {
    if (token === "}" || token === "]") out += /^[{[]$/.test(tokens[i - 1]) ? token : line(--depth) + token;
    else if (token === "{" || token === "[") out += /^[}\]]$/.test(tokens[i + 1]) ? token : token + line(++depth);
    else if (token === ",") out += token + line(depth);
    else out += token === ":" && indent ? ": " : token;
  });
  return out;
}

export const hexOf = (bytes) =>
  Array.from(bytes, (b, i) => b.toString(16).padStart(2, "0") + (i % 16 === 15 ? "\n" : " ")).join("").trimEnd();

// open returns how a value is shown first: its kind, and its text and line ends if it has any.
export function open(bytes, type) {
  if (isImage(type)) return { kind: "image" };
  if (bytes.length > largestText) return { kind: "large" };
  const text = textOf(bytes);
  const ends = text !== null && lineEndsOf(text);
  if (!ends) return bytes.length > largestHex ? { kind: "large" } : { kind: "hex", text: hexOf(bytes) };
  const pretty = isJSON(type) || /^\s*[{[]/.test(text) ? formatJSON(text, "  ") : null;
  if (pretty === null) return { kind: "text", text: toEditable(text, ends), ends };
  if (text.includes("\r")) return { kind: "json", text: toEditable(text, ends), ends }; // Formatting would replace its line ends.
  return { kind: "json", text: pretty, ends, compact: text === formatJSON(text, "") };
}

// close returns the bytes that an edited text stands for. It throws an Error for people.
export function close({ kind, ends, compact }, text, type) {
  if (kind === "hex") {
    const digits = text.replace(/\s/g, "");
    if (/[^0-9a-f]/i.test(digits) || digits.length % 2) throw new Error("Enter two hexadecimal digits for each byte.");
    return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
  }
  text = toStored(text, ends);
  if (kind === "json") {
    const dense = formatJSON(text, "");
    if (dense === null && isJSON(type)) throw new Error("The value is not valid JSON.");
    if (compact && dense !== null) text = dense;
  }
  return new TextEncoder().encode(text);
}

export const same = (a, b) => a.length === b.length && a.every((byte, i) => byte === b[i]);

// address returns a URL of bytes, until it is revoked.
export const address = (bytes, type) => URL.createObjectURL(new Blob([bytes], { type: media(type) }));

/**
 * @param {File} file
 * @returns {Promise<Uint8Array>} rejects with an Error that names the file
 */
export async function readFile(file) {
  try {
    return new Uint8Array(await file.arrayBuffer());
  } catch {
    throw new Error(`The file ${file.name} could not be read.`);
  }
}

/**
 * @param {Uint8Array | Blob} bytes
 * @param {string} name of the file
 */
export function download(bytes, name) {
  const href = address(bytes, "application/octet-stream");
  Object.assign(document.createElement("a"), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
