// Redis commands over POST /v1/command.

import { ask } from "./api.js";
import { fromBase64 } from "./key.js";
import { database } from "./place.js";

/** @typedef {string | number | Uint8Array} Argument */
/** @typedef {string | {b64: string}} Bulk a string in a reply */

/**
 * @param {Uint8Array} bytes
 * @returns {string} one character for each byte
 */
export function byteString(bytes) {
  let text = "";
  for (let i = 0; i < bytes.length; i += 8192) text += String.fromCharCode(...bytes.subarray(i, i + 8192));
  return text;
}

/** @param {Argument} arg */
const encode = (arg) => (arg instanceof Uint8Array ? { b64: btoa(byteString(arg)) } : String(arg));

/** A JSON.parse reviver that keeps 64-bit integers exact, in browsers that pass it the source. */
const exact = (_, value, context) =>
  Number.isInteger(value) && !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source) ? BigInt(context.source) : value;

/**
 * @param {string} route
 * @param {Argument[]} args
 * @param {number} db
 */
async function post(route, args, db) {
  const answer = await ask(`${route}?db=${db}`, { method: "POST", body: JSON.stringify(args.map(encode)), signal: AbortSignal.timeout(60_000) });
  return JSON.parse(await answer.text(), exact);
}

/**
 * Runs a command and returns its reply, or throws a Problem.
 * @param {Argument[]} args
 * @param {number} db
 */
export const command = async (args, db = database()) => (await post("v1/command", args, db)).result;

/** @type {(args: Argument[], db: number) => Promise<{summary: string, destructive: boolean}>} */
export const check = (args, db) => post("v1/command/check", args, db);

/** @type {(bulk: Bulk) => Uint8Array} */
export const bytesOf = (bulk) => (typeof bulk === "string" ? new TextEncoder().encode(bulk) : fromBase64(bulk.b64));

/**
 * Describes a failure, without the position in one of the console's own scripts.
 * @param {Error & {unclear?: boolean}} problem
 */
export const explain = ({ message, unclear }) =>
  message.replace(/^the command failed: | script: \w+, on @user_script.*/g, "") + (unclear ? ". A write may or may not have been applied." : "");
