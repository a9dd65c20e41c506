// The folders in the name of a key. Keys, folders and separators are percent-encoded, as in key.js.

import { fromText, show } from "./key.js";

export const slash = fromText("/");
export const colon = fromText(":");
export const slashAndColon = slash + colon;

/** @type {(separators: string) => string[]} splits a string in which each byte is a separator */
export const eachOf = (separators) => separators.match(/%../g) ?? [];

/** @type {(key: string, separators: string) => string[]} the folders that contain a key, from the root, which is "" */
export function foldersOf(key, separators) {
  const matches = separators ? [...key.matchAll(eachOf(separators).join("|"))] : [];
  return ["", ...matches.map((match) => key.slice(0, match.index + match[0].length))];
}

/**
 * Reads a field that was filled with show(original). Folders that are still there keep their bytes, even if they are shown escaped.
 * @type {(text: string, original: string, separators: string) => string}
 */
export function fromEdited(text, original, separators) {
  const kept = [...foldersOf(original, separators), original].findLast((start) => text.startsWith(show(start)));
  return kept + fromText(text.slice(show(kept).length));
}
