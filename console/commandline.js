// The command line. It asks before it runs a command that the node calls destructive.

import { byId, count, el, question } from "./dom.js";
import { refresh } from "./keys.js";
import { database, databaseLink, databases } from "./place.js";
import { byteString, bytesOf, check, command, explain } from "./redis.js";

const kept = 100; // lines of history, and replies on the screen
const mostItems = 1000; // of one array
const mostCharacters = 100_000; // of one reply

// POST /v1/command offers these only to scripts.
const scripted = /^(ping|echo|time|info|dbsize|keys|scan|randomkey|pubsub|publish)$/;

const escapes = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

/**
 * Splits a line as redis-cli does: double quotes allow \n, \r, \t, \b, \a and \xNN, and single quotes only \'.
 * @param {string} line
 * @returns {Uint8Array[]}
 */
function split(line) {
  const raw = byteString(bytesOf(line));
  const argument = /[ \t]*(?=[^ \t])([^ \t"']*)(?:"((?:\\.|[^"\\])*)"|'((?:\\'|\\(?!')|[^'\\])*)')?(?:[ \t]+|$)/sy;
  const args = [];
  while (argument.lastIndex < raw.length) {
    const [, bare, double = "", single = ""] = argument.exec(raw) ?? [];
    if (bare === undefined) throw new Error("A quote is not closed, or is not followed by a space.");
    const text = bare + single.replaceAll("\\'", "'") +
      double.replace(/\\(?:x([0-9a-fA-F]{2})|(.))/gs, (_, hex, c) => (hex ? String.fromCharCode(parseInt(hex, 16)) : escapes[c] ?? c));
    args.push(Uint8Array.from(text, (c) => c.charCodeAt(0)));
  }
  return args;
}

/**
 * Quotes a string so that split reads it back.
 * @param {Uint8Array} bytes
 */
function quote(bytes) {
  const cut = bytes.length > 4 * mostCharacters;
  if (cut) bytes = bytes.subarray(0, 4 * mostCharacters);
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes, { stream: cut });
  const binary = text.includes("\ufffd");
  const escape = (c) => {
    const name = '"\\'.includes(c) ? c : Object.keys(escapes).find((name) => escapes[name] === c);
    return name ? `\\${name}` : Array.from(binary ? [c.charCodeAt(0)] : bytesOf(c), (b) => `\\x${b.toString(16).padStart(2, "0")}`).join("");
  };
  return `"${binary ? byteString(bytes).replace(/["\\]|[^ -~]/g, escape) : text.replace(/["\\\p{C}]/gu, escape)}"`;
}

/**
 * Formats a reply as redis-cli does.
 * @param {unknown} reply
 * @returns {string}
 */
function format(reply) {
  if (reply === null) return "(nil)";
  const tag = typeof reply === "object" && Object.keys(reply).length === 1 && Object.keys(reply)[0];
  if (typeof reply === "string" || tag === "b64") return quote(bytesOf(reply));
  if (typeof reply !== "object") return String(reply);
  if (tag === "error") return `(error) ${reply.error}`;
  const items = Array.isArray(reply) ? reply.map((item) => [item]) : Object.entries(reply);
  const lines = items.slice(0, mostItems).map((item, i) => {
    const label = `${i + 1}) `;
    return label + item.map(format).join(" => ").replaceAll("\n", "\n" + " ".repeat(label.length));
  });
  if (items.length > mostItems) lines.push(`… ${count(items.length - mostItems)} more`);
  return lines.join("\n") || "(empty)";
}

/**
 * @param {string} line
 * @param {number} db
 * @returns {Promise<string>} the output
 */
async function run(line, db) {
  const args = split(line);
  const [name, first] = args.slice(0, 2).map((arg) => new TextDecoder().decode(arg).toLowerCase());
  if (name === "select") {
    if (args.length !== 2 || !/^\d+$/.test(first) || first >= databases) throw new Error(`SELECT takes a number from 0 to ${databases - 1}.`);
    location.hash = databaseLink(Number(first));
    return "OK";
  }
  if (scripted.test(name)) {
    const reply = await command([name === "publish" ? "EVAL" : "EVAL_RO", "return redis.pcall(unpack(ARGV))", 0, ...args], db);
    return name === "info" ? reply : format(reply);
  }
  const { summary, destructive } = await check(args, db);
  const creates = name === "set" && (await command(["EXISTS", args[1]], db).catch(() => 1)) === 0;
  const shown = line.length > 300 ? `${line.slice(0, 300)} …` : line;
  if (destructive && !creates && !(await question([el("code", {}, shown), ` ${summary} Run it from database ${db}?`], "Run"))) return "(cancelled)";
  const reply = await command(args, db);
  if (db > 0 || name.startsWith("flush")) refresh(); // the key list's watch reports the rest
  return reply === "OK" ? reply : format(reply);
}

export function begin() {
  const [input, output] = [byId("command"), byId("replies")];
  const stored = "thunderdb-history";
  /** @type {string[]} */
  let history = JSON.parse(sessionStorage.getItem(stored) ?? "[]");
  let [position, draft, previous] = [history.length, "", Promise.resolve()];

  input.onkeydown = (event) => {
    const to = position + { ArrowUp: -1, ArrowDown: 1 }[event.key];
    if (!(to >= 0 && to <= history.length)) return;
    event.preventDefault();
    if (position === history.length) draft = input.value;
    input.value = history[(position = to)] ?? draft;
  };
  byId("command-form").onsubmit = (event) => {
    event.preventDefault();
    const line = input.value.trim();
    if (!line) return;
    history = [...history.filter((old) => old !== line), line].slice(-kept);
    sessionStorage.setItem(stored, JSON.stringify(history.filter((old) => old.length < 10_000)));
    [position, input.value] = [history.length, ""];
    const reply = el("pre", {}, "…");
    const db = database();
    output.append(el("div", {}, el("pre", { class: "note" }, `${db}> ${line}`), reply));
    if (output.children.length > kept) output.firstChild.remove();
    previous = previous.then(async () => { // commands run in order
      try {
        const text = await run(line, db);
        reply.textContent = text.length > mostCharacters ? `${text.slice(0, mostCharacters)} … (truncated)` : text;
      } catch (problem) {
        reply.textContent = `(error) ${explain(problem)}`;
        reply.className = "wrong";
      }
      output.scrollTop = output.scrollHeight;
    });
  };
}
