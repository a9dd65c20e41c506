// The keys that the browser's filter selects, and their deletion.

import { ask } from "./api.js";
import { byId, count, el, list, question } from "./dom.js";
import { foldersOf, fromEdited } from "./folder.js";
import { fromText, show } from "./key.js";
import { amend, database, place } from "./place.js";
import { prefix } from "./session.js";

const fields = { prefix: "prefix", match: "pattern", start: "range-start", end: "range-end" };

/** @returns {string} the prefix of the place, narrowed to that of the token */
export function selectedPrefix() {
  const scope = fromText(prefix());
  return scope.startsWith(place.prefix) ? scope : place.prefix;
}

/** @type {(name: string) => string} */
const selected = (name) => (name === "prefix" ? selectedPrefix() : place[name]);

/** @returns {string} the filter as a query for v1/keys; empty if it selects all keys */
export const selection = () => Object.keys(fields).filter(selected).map((name) => `${name}=${selected(name)}`).join("&");

/**
 * Fills the fields from the place, and writes edits back to it.
 * @param {() => void} changed called after each edit
 */
export function bindFilter(changed) {
  for (const [name, id] of Object.entries(fields)) {
    const original = selected(name);
    byId(id).value = show(original);
    byId(id).oninput = ({ target }) => {
      amend({ [name]: fromEdited(target.value, original, place.separator), page: 1 });
      changed();
    };
  }
}

/** @param {number} n */
const keys = (n) => `${count(n)} ${n === 1 ? "key" : "keys"}`;

/** @param {string} text */
const say = (text) => (byId("range-status").textContent = text);

/**
 * @param {string} query
 * @param {boolean} dryRun
 * @returns {Promise<number>} how many keys were deleted, or would be
 */
async function run(query, dryRun) {
  let total = 0;
  for (let step = { cursor: "", complete: false }; !step.complete; total += step.count) {
    say(`${dryRun ? "Counting" : "Deleting"} … ${count(total)}`);
    step = await (await ask(`v1/keys?${query}&dry_run=${dryRun}&cursor=${encodeURIComponent(step.cursor)}`, { method: "DELETE" })).json();
  }
  return total;
}

/** @type {(name: string) => HTMLElement} the text of a field of the filter */
const quoted = (name) => el("code", {}, el("bdi", {}, show(selected(name))));

/** @returns {(string | Node)[]} a clause for each field that restricts the keys, and for a database other than 0 */
function describeSelection() {
  const isFolder = foldersOf(selectedPrefix(), place.separator).at(-1) === selectedPrefix();
  const clauses = [
    selectedPrefix() && (isFolder ? ["in the folder ", quoted("prefix"), " and its subfolders"] : ["starting with ", quoted("prefix")]),
    place.match && ["matching the pattern ", quoted("match")],
    place.start && ["from the key ", quoted("start")],
    place.end && ["before the key ", quoted("end")],
    place.db > 0 && `in database ${place.db}`,
  ];
  return list(clauses.filter(Boolean).map((clause, i) => [i > 0 && ", ", clause]));
}

/**
 * Counts the selected keys, and deletes them after a confirmation.
 * @returns {Promise<void>}
 */
export async function deleteSelection() {
  const [filter, db] = [selection(), database()];
  const query = `${filter}&db=${db}`;
  byId("delete-range").disabled = true;
  try {
    const total = await run(query, true);
    say("");
    const isUnchanged = filter === selection() && db === database();
    if (isUnchanged && (await question([`Delete ${keys(total)} `, ...describeSelection(), "?"], "Delete"))) {
      say(`Deleted ${keys(await run(query, false))}.`);
    }
  } catch (problem) {
    say(problem.unclear ? `${problem.message}. Some keys may have been deleted.` : problem.message);
  }
  byId("delete-range").disabled = false;
}
