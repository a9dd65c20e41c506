// A key is any bytes. This page knows it by how it stands in a path: percent-encoded.

const utf8 = new TextEncoder();

/** @param {string} text */
export function fromBase64(text) {
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

/** @param {string} key percent-encoded */
export const toBytes = (key) => Uint8Array.from(key.match(/%[0-9a-f]{2}|./gi) ?? [], (c) => (c.length > 1 ? parseInt(c.slice(1), 16) : c.charCodeAt(0)));

// fromBytes encodes all but letters and digits, slashes and dots too, so that a browser has
// nothing to resolve.
export const fromBytes = (bytes) =>
  Array.from(bytes, (b) => {
    const c = String.fromCharCode(b);
    return /[A-Za-z0-9_-]/.test(c) ? c : "%" + b.toString(16).toUpperCase().padStart(2, "0");
  }).join("");

export const fromText = (text) => fromBytes(utf8.encode(text));

// fromListed returns the key of an entry of /v1/keys.
export const fromListed = (entry) => (entry.key_b64 ? fromBytes(fromBase64(entry.key_b64)) : fromText(entry.key));

/**
 * Returns what follows a route such as v1/kv/ to address a key in a database. Browsers and proxies normalize
 * empty and dot segments in a path and reject NUL, so such keys go in the query.
 * @param {string} key percent-encoded
 * @param {number} db
 * @returns {string}
 */
export const locate = (key, db) => (/^%2F|%2F%2F|%00|(^|%2F)(%2E){1,2}(%2F|$)/i.test(key) ? `?key=${key}&` : `${key}?`) + `db=${db}`;

// show returns a key as people read it. What is no text, does not show, or would turn the
// text around is escaped.
export function show(key) {
  let text;
  try {
    text = decodeURIComponent(key);
  } catch {
    text = key.replace(/%(..)/g, (_, hex) => (hex < "80" ? String.fromCharCode(parseInt(hex, 16)) : "\\x" + hex.toLowerCase()));
  }
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);
}
