// One key: its value, to be seen and changed, and where it lives.

import { ahead, ask } from "./api.js";
import { CollectionEditor, types } from "./collection.js";
import { byId, bytes as inBytes, duration, el, list, put } from "./dom.js";
import { fromText, locate, show } from "./key.js";
import { refresh } from "./keys.js";
import * as receipt from "./receipt.js";
import { may, prefix } from "./session.js";
import * as value from "./value.js";
import { where } from "./where.js";

// entry is the key that is open, as it was read: key, etag ("" where there is no value), type,
// expires, bytes and shown; and file, the bytes of a file that is to take its place. A collection
// also has collection, its type, and editor; its bytes are JSON. A stream has no editor.
let entry = null;

const panel = () => byId("entry");

const field = (name) => panel().querySelector(`[name=${name}]`);

export function isChanged() {
  const fields = [...panel().querySelectorAll("textarea, input:not([type=file])")];
  return Boolean(entry?.file || entry?.editor?.changed) || fields.some((field) => field.value !== field.defaultValue);
}

// address returns what stands behind the # for what is open.
export const address = () => (entry ? (entry.key ? `#key/${entry.key}` : "#new") : "#");

// mayLeave asks people whether to drop what they have changed.
export const mayLeave = async () =>
  !isChanged() || question("You have unsaved changes.", "Discard");

// follow shows what has become of the open key meanwhile: its age, its copies, a newer version.
export async function follow() {
  if (!entry?.key || !may("read")) return;
  const { key, etag } = entry;
  const newer = byId("newer");
  byId("facts").replaceChildren(...list(describe()));
  const newest = await where(key, byId("where"));
  newer.hidden = !newest || newest.version <= etag.replaceAll('"', "") || (await isCurrent(key, etag));
  put(newer, newest?.state, () => [
    newest.state === "live" ? "A newer version exists. " : `This key is now ${newest.state}. `,
    el("button", { click: async () => (await mayLeave()) && open(key) }, "Reload"),
  ]);
}

/**
 * Replicas store a key that a transaction has used under a higher version than its ETag.
 * @param {string} key
 * @param {string} etag
 */
const isCurrent = (key, etag) =>
  ask(`v1/kv/${locate(key)}`, { method: "HEAD" }).then((answer) => facts(answer).etag === etag, () => false);

export function close() {
  entry = null;
  panel().replaceChildren();
}

export function create() {
  entry = { ...opened("", new Uint8Array(), "text/plain; charset=utf-8"), etag: "" };
  showEntry("");
  field("key").focus();
}

/**
 * Changes the type of a new key, and keeps its name and TTL.
 * @param {Event & {target: HTMLSelectElement}} event
 */
function chooseType({ target }) {
  const kept = ["key", "ttl"].map((name) => [name, field(name).value]);
  entry = { ...opened("", new Uint8Array(), entry.type, target.value), etag: "" };
  showEntry("");
  for (const [name, text] of kept) field(name).value = text;
  field("collection").focus();
}

const typeChoice = () => el("select", { name: "collection", change: chooseType },
  el("option", { value: "" }, "String"),
  Object.entries(types).map(([type, { name }]) => el("option", { value: type, selected: type === entry.collection }, name)));

export async function open(key) {
  if (!may("read")) return fail("Your token may not read keys.");
  try {
    const found = await read(key);
    if (location.hash !== `#key/${key}`) return; // another was opened meanwhile
    entry = found;
    showEntry(found.said);
    panel().querySelector("h3").focus({ preventScroll: true });
    if (panel().getBoundingClientRect().top < 0) panel().scrollIntoView();
  } catch (problem) {
    fail(problem.status === 404 ? `Key ${show(key)} was not found.` : problem.message);
  }
}

function fail(text) {
  close();
  panel().append(el("p", { class: "note", role: "alert" }, text));
}

// read returns a key as it is now.
async function read(key) {
  const answer = await ask(`v1/kv/${locate(key)}`);
  const bytes = new Uint8Array(await answer.arrayBuffer());
  const type = answer.headers.get("Content-Type") ?? "";
  const collection = answer.headers.get("ThunderDB-Type") ?? "";
  return { ...opened(key, bytes, type, collection), ...facts(answer), said: receipt.read(answer) };
}

const opened = (key, bytes, type, collection = "") => ({ key, bytes, type, collection, shown: value.open(bytes, type) });

// facts returns what the header of an answer says of a value, its times by the clock of this machine.
function facts({ headers }) {
  const time = (name) => Date.parse(headers.get(name) ?? "") + ahead({ headers });
  const etag = (headers.get("ETag") ?? "").replace(/^W\//, ""); // a compressing proxy adds W/
  return { etag, written: time("Last-Modified"), expires: time("ThunderDB-Expires") || 0 };
}

function showEntry(said) {
  const isNew = !entry.key;
  const readonly = !may("write");
  if (entry.collection in types) entry.editor = new CollectionEditor(entry.collection, entry.bytes, readonly);
  const asTyped = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  panel().replaceChildren(...list(
    el("header", {},
      el("h3", { tabindex: "-1" }, isNew ? "New key" : el("bdi", {}, show(entry.key))),
      el("a", { href: "#", class: "button quiet" }, "Close")),
    isNew && el("div", { class: "fields" },
      labelled("Key", el("input", { name: "key", value: prefix(), ...asTyped })),
      labelled("Type", typeChoice())),
    !isNew && el("p", { id: "facts" }, describe()),
    el("p", { id: "newer", role: "status", hidden: true }),
    el("div", { id: "value" }, entry.editor?.element ?? showValue(readonly)),
    el("div", { class: "fields" },
      !entry.collection && labelled("Content type", el("input", { name: "type", value: entry.type, readonly })),
      labelled("Expires in", el("input", { name: "ttl", value: ttlOf(entry), placeholder: "never, or 90s, 12h", readonly }))),
    el("div", { id: "conflict" }),
    el("div", { class: "actions" },
      !readonly && el("button", { class: "main", id: "save", click: save }, isNew ? "Create" : "Save"),
      !readonly && !entry.collection && el("label", { class: "button" }, "Upload", el("input", { type: "file", change: takeFile })),
      !isNew && el("button", { click: download }, "Download"),
      !readonly && !isNew && el("button", { class: "danger", click: remove }, "Delete")),
    el("p", { id: "said", role: "status" }, said),
    el("div", { id: "where" })));
  follow();
}

const labelled = (text, field) => el("label", {}, text, field);

function describe() {
  const { bytes, written, expires, etag } = entry;
  const left = expires - Date.now();
  const age = written && ` · written ${duration(Date.now() - written)} ago`;
  return [inBytes(bytes.length), entry.collection && " as JSON", age, expires > 0 && (left > 0 ? ` · expires in ${duration(left)}` : " · has expired"),
    " · ETag ", el("code", {}, etag.replaceAll('"', ""))];
}

function showValue(readonly) {
  const { kind, text } = entry.shown;
  if (kind === "image") {
    const src = value.address(entry.bytes, entry.type);
    return el("img", { src, alt: "The value, an image", load: () => URL.revokeObjectURL(src) });
  }
  if (kind === "large") return el("p", { class: "note" }, "This binary value is too large to edit here. Download it, or upload a replacement.");
  const name = { text: "Text", json: "JSON", hex: "Bytes, in hexadecimal" }[kind];
  const area = el("textarea", { "aria-label": name, spellcheck: "false", readonly, class: kind });
  area.defaultValue = text;
  return [el("span", { class: "kind" }, name), area];
}

function download() {
  const href = value.address(entry.bytes, "application/octet-stream");
  el("a", { href, download: show(entry.key).split("/").at(-1) || "value" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

// ttlOf returns how long an entry has still to live, as the API takes it.
function ttlOf({ expires }) {
  if (!expires) return "";
  const seconds = Math.max(1, Math.round((expires - Date.now()) / 1000));
  return [[3600, "h"], [60, "m"], [1, "s"]].map(([unit, name], i, all) => {
    const n = Math.floor((i ? seconds % all[i - 1][0] : seconds) / unit);
    return n ? n + name : "";
  }).join("");
}

async function takeFile(event) {
  const [file] = event.target.files;
  if (!file) return;
  entry.file = new Uint8Array(await file.arrayBuffer());
  field("type").value = file.type || "application/octet-stream";
  byId("value").replaceChildren(el("p", { class: "note" }, `${file.name}, ${inBytes(file.size)}, will be the value once it is saved.`));
}

// edited returns the bytes that are to be stored. What was not touched stays as it is.
function edited() {
  if (entry.editor) return entry.editor.json();
  const area = panel().querySelector("#value textarea");
  if (entry.file) return entry.file;
  return !area || area.value === area.defaultValue ? entry.bytes : value.close(entry.shown, area.value, field("type")?.value ?? entry.type);
}

async function save() {
  const key = entry.key || fromText(field("key").value);
  const ttl = field("ttl");
  const headers = { ...condition(), "Content-Type": entry.collection ? "application/json" : field("type").value };
  if (ttl.value !== ttl.defaultValue && ttl.value) headers["ThunderDB-TTL"] = ttl.value;
  else if (ttl.value) headers["ThunderDB-TTL"] = `${Math.max(1, entry.expires - Date.now()) / 1000}s`;
  try {
    if (!key) throw new Error("Enter a key.");
    await change(key, { method: "PUT", headers, body: edited() }, entry.etag ? "Saved" : "Created");
  } catch (problem) {
    say(problem.message, true);
  }
}

const remove = async () => (await question(`Delete ${show(entry.key)}?`, "Delete")) && erase();

const erase = () =>
  change(entry.key, { method: "DELETE", headers: condition() }, "Deleted").catch((problem) => say(problem.message, true));

// condition has a write go ahead only over what this page has seen.
const condition = () => (entry.etag ? { "If-Match": entry.etag } : { "If-None-Match": "*" });

// change writes, and shows what is there now and what the receipt says.
async function change(key, request, done) {
  const { collection } = entry;
  let path = `v1/kv/${locate(key)}`;
  if (collection && request.method === "PUT") path += `${path.includes("?") ? "&" : "?"}type=${collection}`;
  try {
    const answer = await ask(path, request);
    refresh();
    if (request.method === "DELETE") return leave(receipt.written(answer, done));
    history.replaceState(null, "", `#key/${key}`);
    const sent = { ...opened(key, request.body, request.headers["Content-Type"], collection), ...facts(answer) };
    entry = collection ? await read(key).catch(() => sent) : sent; // the node sorts and normalizes elements
    showEntry(receipt.written(answer, done));
    byId("save").focus();
  } catch (problem) {
    if (problem.status === 412 && may("read")) return conflict(key, request, done);
    throw problem.unclear ? new Error(`${problem.message}. The write may or may not have been applied; reopen the key to check.`) : problem;
  }
}

// leave closes a key that is no more.
function leave(said) {
  close();
  history.replaceState(null, "", "#");
  panel().append(el("p", { class: "note", role: "status" }, said));
}

// conflict shows what somebody else has written meanwhile beside what was to be.
async function conflict(key, request, done) {
  const theirs = await read(key).catch((problem) => {
    if (problem.status !== 404) throw problem;
  });
  const erases = request.method === "DELETE";
  if (!theirs && erases) return leave("Another client already deleted this key.");
  const holds = ({ type, collection, bytes }) => theirs?.type === type && theirs.collection === collection && value.same(theirs.bytes, bytes);
  if (entry.etag && holds(entry)) { // only the version is new: see If-Match in docs/api.md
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
    history.replaceState(null, "", `#key/${key}`);
    open(key);
  };
  byId("conflict").replaceChildren(
    el("h4", {}, `Another client ${theirs ? "changed" : "deleted"} this key`),
    theirs ? el("pre", { tabindex: "0", "aria-label": "Theirs" }, theirs.shown.text ?? inBytes(theirs.bytes.length)) : "",
    el("div", { class: "actions" },
      el("button", { click: goOn }, erases ? "Delete anyway" : "Overwrite"),
      el("button", { click: take }, theirs ? "Keep theirs" : "Leave it deleted")));
  say("Nothing was changed.");
}

function say(text, wrong = false) {
  byId("said").textContent = text;
  byId("said").classList.toggle("wrong", wrong);
}

// question asks people whether to go on.
export function question(text, yes) {
  const dialog = byId("question");
  byId("question-text").textContent = text;
  byId("question-yes").textContent = yes;
  dialog.showModal();
  return new Promise((answered) => {
    byId("question-yes").onclick = () => {
      answered(true);
      dialog.close();
    };
    byId("question-no").onclick = () => dialog.close();
    dialog.onclose = () => answered(false);
  });
}
