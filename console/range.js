// The keys that the browser's filter selects, and their deletion.

import { ask } from "./api.js";
import { byId, count, question } from "./dom.js";
import { fromEdited } from "./folder.js";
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
    if (filter === selection() && (await question(`Delete ${keys(total)} matching the filter in database ${db}?`, "Delete"))) {
      say(`Deleted ${keys(await run(query, false))}.`);
    }
  } catch (problem) {
    say(problem.unclear ? `${problem.message}. Some keys may have been deleted.` : problem.message);
  }
  byId("delete-range").disabled = false;
}
