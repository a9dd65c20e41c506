// The folders in the name of a key. Keys, folders and separators are percent-encoded, as in key.js.

import { fromText, show } from "./key.js";

export const slash = fromText("/");
export const colon = fromText(":");

/** @type {(key: string, separator?: string) => string[]} the folders that contain a key, from the root, which is "" */
export function foldersOf(key, separator = slash) {
  const matches = separator ? [...key.matchAll(separator)] : [];
  return ["", ...matches.map(({ index }) => key.slice(0, index + separator.length))];
}

/** @type {(keys: string[]) => string | undefined} the separator that comes first in most keys, if any has one */
export function likelySeparator(keys) {
  const firsts = keys.flatMap((key) => key.match(`${slash}|${colon}`) ?? []);
  if (firsts.length === 0) return undefined;
  const colons = firsts.filter((first) => first === colon);
  return colons.length > firsts.length / 2 ? colon : slash;
}

/**
 * Reads a field that was filled with show(original). Folders that are still there keep their bytes, even if they are shown escaped.
 * @type {(text: string, original: string, separator?: string) => string}
 */
export function fromEdited(text, original, separator) {
  const kept = [...foldersOf(original, separator), original].findLast((start) => text.startsWith(show(start)));
  return kept + fromText(text.slice(show(kept).length));
}
