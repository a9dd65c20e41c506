// The console. Each module has one idea; this one has them follow the cluster and the address.

import { begin as beginChaos } from "./chaos.js";
import { latest, look, model } from "./cluster.js";
import { begin as beginCommands } from "./commandline.js";
import { byId, el, put } from "./dom.js";
import * as entry from "./entry.js";
import { showFigures } from "./figures.js";
import { remember } from "./history.js";
import * as keys from "./keys.js";
import { showNodes } from "./nodes.js";
import { amend, isOpen, parse, place } from "./place.js";
import { caption, drawRing } from "./ring.js";
import { begin as beginSession, may } from "./session.js";
import { showSilence, showState } from "./state.js";
import { begin as beginSteady, updateUnprompted } from "./steady.js";
import { begin as beginTop } from "./top.js";

let every = 2000; // milliseconds from look to look

async function follow() {
  if (!document.hidden) {
    try {
      await look();
      show();
    } catch (problem) {
      if (problem.status === 401) await start(); // the token is known no more
      else reportSilence(problem);
    }
  }
  setTimeout(follow, every);
}

/** @param {Error} problem */
function reportSilence(problem) {
  updateUnprompted(byId("state"), { render: () => showSilence(problem, latest.cluster, latest.asked) });
}

function show() {
  const { cluster, asked } = latest;
  const ring = model();
  remember(cluster.members, performance.now());
  updateUnprompted(byId("state"), { render: () => showState(cluster) });
  showFigures(cluster, ring?.here || 1);
  showNodes(cluster.members, asked);
  const { name, ring_version: version, change } = cluster;
  put(byId("asked"), [asked, name, version], () =>
    [`connected to ${asked}`, name && el("span", {}, ` · cluster ${name} · ring ${version}`)]);
  const renderRing = () => put(byId("ring"), [ring, change?.bytes_moved], () =>
    ring && [drawRing(ring, change), el("figcaption", {}, caption(ring))]);
  updateUnprompted(byId("ring"), { render: renderRing });
  entry.follow();
}

// open shows what the address names behind its #.
async function open() {
  const wanted = parse(location.hash);
  if (isOpen(wanted)) {
    Object.assign(place, wanted);
  } else if (await entry.mayLeave()) {
    if (wanted.db !== place.db) entry.close();
    Object.assign(place, wanted);
    showPanel();
  } else {
    amend(); // restores the URL
  }
  keys.showPlace();
}

function showPanel() {
  if (place.panel.startsWith("key/")) entry.open(place.panel.slice("key/".length));
  else if (place.panel === "new") entry.create();
  else entry.close();
}

// start learns who is here, however long the node takes to answer.
async function start() {
  for (;;) {
    try {
      await beginSession();
      byId("commands").hidden = !may("read") && !may("write");
      return keys.begin();
    } catch (problem) {
      reportSilence(problem);
      await new Promise((over) => setTimeout(over, every));
    }
  }
}

/** Scrolls to the keys, which a large cluster or a small screen puts below the first screen. */
function goToKeys() {
  byId("keys").scrollIntoView();
  byId("keys").focus({ preventScroll: true });
}

byId("to-keys").addEventListener("click", goToKeys);
beginSteady();
beginCommands();
beginTop();
addEventListener("hashchange", open);
await start();
if (await beginChaos()) every = 1000;
addEventListener("beforeunload", (event) => entry.isChanged() && event.preventDefault());
await follow();
showPanel();
