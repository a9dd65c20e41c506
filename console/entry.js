// One key: its value, to be seen and changed, and where it lives.

import { ahead, ask, Problem } from "./api.js";
import { CollectionTable, kinds } from "./collection.js";
import { byId, bytes as inBytes, duration, el, list, put, question } from "./dom.js";
import { Elements } from "./elements.js";
import { newElement } from "./fields.js";
import { fromEdited } from "./folder.js";
import { locate, show, toBytes } from "./key.js";
import { refresh } from "./keys.js";
import { amend, database, isOpen, link, place } from "./place.js";
import { selectedPrefix } from "./range.js";
import * as receipt from "./receipt.js";
import { command, explain } from "./redis.js";
import { may } from "./session.js";
import { streamView } from "./stream.js";
import { describeExpiry, formatTTL, parseTTL, updateCountdowns } from "./ttl.js";
import * as value from "./value.js";
import { where } from "./where.js";

// entry is the key that is open, as it was read: key, expires, and collection, which is its type unless it is a
// string. A string has etag ("" if it is new), type, size, shown, and bytes unless it is too large to show; file
// holds an upload that is to replace it. A new collection has first, the fields of its first element.
// A new key has prefix, which its name starts as.
let entry = null;

const transferTimeout = 600_000; // ms for a value that is too large to show

const panel = () => byId("entry");

const field = (name) => panel().querySelector(`[name=${name}]`);

export function isChanged() {
  const fields = [...panel().querySelectorAll("textarea, input[name]")];
  return Boolean(entry?.file) || fields.some((field) => field.value !== field.defaultValue);
}

// mayLeave asks people whether to drop what they have changed.
export const mayLeave = async () =>
  !isChanged() || question("You have unsaved changes.", "Discard");

// follow shows what has become of the open key meanwhile: its age, its copies, a newer version.
export async function follow() {
  if (!entry?.key || !may("read")) return;
  const { key, etag } = entry;
  const newer = byId("newer");
  byId("facts").replaceChildren(...list(describe()));
  updateCountdowns(panel());
  const newest = await where(key, byId("where"));
  const hasHigherVersion = Boolean(etag && newest) && newest.version > etag.replaceAll('"', "");
  const isOutdated = hasHigherVersion && !(await isCurrent(key, etag));
  put(newer, isOutdated && newest.state, () => isOutdated && [
    el("span", {}, newest.state === "live" ? "A newer version exists." : `This key is now ${newest.state}.`),
    el("button", { click: async () => (await mayLeave()) && open(key) }, "Reload"),
  ]);
}

/**
 * Replicas store a key that a transaction has used under a higher version than its ETag.
 * @param {string} key
 * @param {string} etag
 */
const isCurrent = (key, etag) =>
  ask(`v1/kv/${locate(key, database())}`, { method: "HEAD" }).then((answer) => facts(answer).etag === etag, () => false);

export function close() {
  entry = null;
  panel().replaceChildren();
}

export function create() {
  entry = { ...opened("", new Uint8Array(), "text/plain; charset=utf-8"), etag: "", prefix: selectedPrefix() };
  showEntry("");
  field("key").focus();
  field("key").selectionStart = field("key").value.length;
}

/**
 * Changes the type of a new key, and keeps its name and TTL.
 * @param {Event & {target: HTMLSelectElement}} event
 */
function chooseType({ target }) {
  const kept = ["key", "ttl"].map((name) => [name, field(name).value]);
  entry = { ...opened("", new Uint8Array(), entry.type), etag: "", prefix: entry.prefix };
  entry.collection = target.value;
  entry.first = target.value && newElement(target.value);
  showEntry("");
  for (const [name, text] of kept) field(name).value = text;
  field("collection").focus();
}

const typeChoice = () => el("select", { name: "collection", change: chooseType },
  el("option", { value: "" }, "String"),
  may("read") && ["hash", "list", "set", "zset", "stream"].map((type) => el("option", { value: type, selected: type === entry.collection }, kinds[type].name)));

export async function open(key, said) {
  if (!may("read")) return fail("Your token may not read keys.");
  const wanted = { ...place };
  try {
    const found = await read(key);
    if (!isOpen(wanted)) return; // another was opened meanwhile
    entry = found;
    showEntry(said ?? found.said);
    panel().querySelector("h3").focus({ preventScroll: true });
    const { top } = panel().getBoundingClientRect();
    if (top < 0 || top > innerHeight / 2) panel().scrollIntoView();
  } catch (problem) {
    if (isOpen(wanted)) fail(problem.status === 404 ? `Key ${show(key)} was not found.` : problem.message);
  }
}

function fail(text) {
  close();
  panel().append(el("p", { class: "note", role: "alert" }, text));
}

// read returns a key as it is now. It fetches neither a collection nor a string that is too large to show.
async function read(key) {
  const [collection, ttl] = await Promise.all(["TYPE", "PTTL"].map((name) => command([name, toBytes(key)])));
  if (collection === "none") throw new Problem(404, { title: "not found" });
  if (collection !== "string") return { key, collection, expires: ttl > 0 ? Date.now() + Number(ttl) : 0 };
  const size = await command(["STRLEN", toBytes(key)]);
  if (size > value.largestText) {
    const head = await ask(`v1/kv/${locate(key, database())}`, { method: "HEAD" });
    const type = head.headers.get("Content-Type") ?? "";
    if (!value.isImage(type)) return { key, type, size, shown: { kind: "large" }, ...facts(head) };
  }
  const answer = await ask(`v1/kv/${locate(key, database())}`);
  if (answer.headers.has("ThunderDB-Type")) return read(key); // it has just become a collection
  const bytes = new Uint8Array(await answer.arrayBuffer());
  return { ...opened(key, bytes, answer.headers.get("Content-Type") ?? ""), ...facts(answer), said: receipt.read(answer) };
}

const opened = (key, bytes, type) => ({ key, bytes, type, size: bytes.length, shown: value.open(bytes, type) });

// facts returns what the header of an answer says of a value, its times by the clock of this machine.
function facts({ headers }) {
  const time = (name) => Date.parse(headers.get(name) ?? "") + ahead({ headers });
  const etag = (headers.get("ETag") ?? "").replace(/^W\//, ""); // a compressing proxy adds W/
  return { etag, written: time("Last-Modified"), expires: time("ThunderDB-Expires") || 0 };
}

function showEntry(said) {
  const isNew = !entry.key;
  const readonly = !may("write");
  // A hash without a TTL still expires with its last field.
  const [ttlLabel, noTTL] = entry.collection === "hash" ? ["Whole hash expires in", "no TTL"] : ["Expires in", "never"];
  const asTyped = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  panel().replaceChildren(...list(
    el("header", {},
      el("h3", { tabindex: "-1" }, isNew ? "New key" : el("bdi", {}, show(entry.key))),
      el("a", { id: "close", href: link({ panel: "" }), class: "button quiet" }, "Close")),
    isNew && el("div", { class: "fields" },
      labelled("Key", el("input", { name: "key", value: show(entry.prefix), ...asTyped })),
      labelled("Type", typeChoice())),
    !isNew && el("div", { id: "version", class: !entry.collection && "reserved" },
      el("p", { id: "facts" }, describe()),
      el("p", { id: "newer", role: "status" })),
    el("div", { id: "value" }, showValue(readonly)),
    el("div", { class: "fields" },
      !entry.collection && labelled("Content type", el("input", { name: "type", value: entry.type, readonly: readonly || !entry.bytes })),
      labelled(ttlLabel, el("input", { name: "ttl", value: formatTTL(entry.expires), placeholder: `${noTTL}, or 90s, 12h, 7d`, readonly }))),
    el("div", { id: "conflict" }),
    el("div", { class: "actions" },
      !readonly && el("button", { class: "main", id: "save", click: save }, isNew ? "Create" : entry.bytes ? "Save" : "Set TTL"),
      !readonly && !entry.collection && el("label", { class: "button" }, "Upload", el("input", { type: "file", change: takeFile })),
      !isNew && el("button", { click: download }, "Download"),
      !readonly && !isNew && el("button", { class: "danger", click: remove }, "Delete")),
    el("p", { id: "said", role: "status" }, said),
    el("div", { id: "where" })));
  follow();
}

const labelled = (text, field) => el("label", {}, text, field);

function describe() {
  const { size, written, expires, etag } = entry;
  return [`Database ${database()}`, etag && ` · ${inBytes(size)}`, written > 0 && ` · written ${duration(Date.now() - written)} ago`,
    expires > 0 && ` · ${describeExpiry(expires)}`, etag && [" · ETag ", el("code", {}, etag.replaceAll('"', ""))]];
}

/** @type {(key: string) => Elements} */
const elementsOf = (key) => new Elements(entry.collection, toBytes(key), database());

function showValue(readonly) {
  if (entry.first) return entry.first.element;
  if (entry.collection === "stream") return streamView(elementsOf(entry.key), refresh);
  if (entry.collection) return new CollectionTable(elementsOf(entry.key), refresh).element;
  const { kind, text, ends } = entry.shown;
  if (kind === "image") {
    const src = value.address(entry.bytes, entry.type);
    return el("img", { src, alt: "The value, an image", load: () => URL.revokeObjectURL(src) });
  }
  if (kind === "large") return el("p", { class: "note" }, "This value is too large to show. Download it, or upload a replacement.");
  const name = { text: "Text", json: "JSON", hex: "Bytes, in hexadecimal" }[kind];
  const area = el("textarea", { "aria-label": name, spellcheck: "false", readonly, class: kind });
  area.defaultValue = text;
  return [el("span", { class: "kind" }, name, ends?.note), area];
}

async function download() {
  const { key } = entry;
  try {
    const answer = await ask(`v1/kv/${locate(key, database())}`, { signal: AbortSignal.timeout(transferTimeout) });
    value.download(await answer.blob(), show(key).split("/").at(-1) || "value");
  } catch (problem) {
    say(problem.message, true);
  }
}

/** @param {Event & {target: HTMLInputElement}} event */
async function takeFile(event) {
  const [file] = event.target.files;
  if (!file) return;
  const target = entry;
  const bytes = await value.readFile(file).catch((problem) => problem);
  if (entry !== target) return; // another key was opened meanwhile
  if (bytes instanceof Error) return say(bytes.message, true);
  entry.file = bytes;
  say("");
  if (entry.key) byId("save").textContent = "Save";
  field("type").readOnly = false;
  field("type").value = file.type || "application/octet-stream";
  byId("value").replaceChildren(el("p", { class: "note" }, `${file.name}, ${inBytes(file.size)}, will be the value once it is saved.`));
}

// edited returns the bytes that are to be stored. What was not touched stays as it is.
function edited() {
  const area = panel().querySelector("#value textarea");
  if (entry.file) return entry.file;
  return !area || area.value === area.defaultValue ? entry.bytes : value.close(entry.shown, area.value, field("type")?.value ?? entry.type);
}

async function save() {
  const key = entry.key || fromEdited(field("key").value, entry.prefix, place.separator);
  const ttl = field("ttl");
  try {
    if (!key) throw new Error("Enter a key.");
    const touched = ttl.value !== ttl.defaultValue;
    const ms = touched ? parseTTL(ttl.value) : entry.expires ? Math.max(1, Math.round(entry.expires - Date.now())) : "";
    if (entry.first) return await createCollection(key, ms);
    if (!entry.bytes && !entry.file) return await (touched ? expire(ms) : say("The TTL is unchanged."));
    const headers = { ...condition(), "Content-Type": field("type").value, ...(ms && { "ThunderDB-TTL": `${ms}ms` }) };
    await change(key, { method: "PUT", headers, body: edited() }, entry.etag ? "Saved" : "Created");
  } catch (problem) {
    say(explain(problem), true);
  }
}

/** @type {(key: string, ttl: number | "") => Promise<void>} */
async function createCollection(key, ttl) {
  await elementsOf(key).add(entry.first.read(), { ttl });
  amend({ panel: `key/${key}` });
  refresh();
  await open(key, "Created.");
}

/**
 * Changes only the TTL, and leaves the rest of the panel as it is.
 * @param {number | ""} ms
 */
async function expire(ms) {
  const [edited, ttl] = [entry, field("ttl")];
  await command(ms ? ["PEXPIRE", toBytes(edited.key), ms] : ["PERSIST", toBytes(edited.key)]);
  const now = await read(edited.key);
  if (entry !== edited) return;
  Object.assign(entry, now);
  ttl.value = ttl.defaultValue = formatTTL(entry.expires);
  const removed = entry.collection === "hash" ? "The TTL of the hash is removed. Its fields keep their own." : "The key no longer expires.";
  say(ms ? "The TTL is set." : removed);
  follow();
  refresh();
}

const remove = async () => (await question(`Delete ${show(entry.key)}?`, "Delete")) && erase();

// erase deletes a collection whatever its elements, because a busy queue never keeps a version for long.
const erase = () =>
  change(entry.key, { method: "DELETE", headers: entry.collection ? {} : condition() }, "Deleted").catch((problem) => say(explain(problem), true));

// condition has a write go ahead only over what this page has seen.
const condition = () => (entry.etag ? { "If-Match": entry.etag } : { "If-None-Match": "*" });

// change writes, and shows what is there now and what the receipt says.
async function change(key, request, done) {
  const changing = entry;
  try {
    const signal = request.body?.length > value.largestText ? AbortSignal.timeout(transferTimeout) : undefined;
    const answer = await ask(`v1/kv/${locate(key, database())}`, { ...request, signal });
    refresh();
    if (entry !== changing) return; // another key was opened meanwhile
    if (request.method === "DELETE") return leave(receipt.written(answer, done));
    amend({ panel: `key/${key}` });
    entry = { ...opened(key, request.body, request.headers["Content-Type"]), ...facts(answer) };
    showEntry(receipt.written(answer, done));
    byId("save").focus();
  } catch (problem) {
    if (problem.status === 412 && may("read")) return conflict(key, request, done);
    throw problem;
  }
}

// leave closes a key that is no more.
function leave(said) {
  close();
  amend({ panel: "" });
  panel().append(el("p", { class: "note", role: "status" }, said));
}

// conflict shows what somebody else has written meanwhile beside what was to be.
async function conflict(key, request, done) {
  const theirs = await read(key).catch((problem) => {
    if (problem.status !== 404) throw problem;
  });
  const erases = request.method === "DELETE";
  if (!theirs && erases) return leave("Another client already deleted this key.");
  const holds = ({ type, bytes, expires }) => // the clock offset, and so an expiry, is only known to a second
    bytes && theirs?.bytes && theirs.type === type && Math.abs(theirs.expires - expires) < 3000 && value.same(theirs.bytes, bytes);
  if (entry.etag && holds(entry)) { // only the version is new: see If-Match in docs/use/http.md
    entry.etag = theirs.etag;
    return change(key, { ...request, headers: { ...request.headers, ...condition() } }, done);
  }
  const goOn = () => {
    entry.etag = theirs?.etag ?? "";
    if (theirs) entry.key = key;
    byId("conflict").replaceChildren();
    erases ? erase() : save();
  };
  const take = () => {
    if (!theirs) return leave("It stays deleted.");
    amend({ panel: `key/${key}` });
    open(key);
  };
  byId("conflict").replaceChildren(
    el("h4", {}, `Another client ${theirs ? "changed" : "deleted"} this key`),
    theirs ? el("pre", { tabindex: "0", "aria-label": "Theirs" }, theirs.collection ? kinds[theirs.collection].name : theirs.shown.text ?? inBytes(theirs.size)) : "",
    el("div", { class: "actions" },
      !theirs?.collection && el("button", { click: goOn }, erases ? "Delete anyway" : "Overwrite"),
      el("button", { click: take }, theirs ? "Keep theirs" : "Leave it deleted")));
  say("Nothing was changed.");
}

function say(text, wrong = false) {
  byId("said").textContent = text;
  byId("said").classList.toggle("wrong", wrong);
}
