// Keeps controls in place while the page updates itself. Every update that the user did not ask for, and that
// can change the layout, goes through updateUnprompted. The rules are:
//
// 1. The user may be aiming at any visible control shortly after any input, and always at the one under the pointer.
// 2. A region shows new content at once. If its new height would move such a control, it keeps its old height and scrolls.
// 3. An update that rearranges the region's own controls waits while the user points into the region.
//
// Content with a known maximum size needs none of this, because style.css reserves its space.

const controlSelector = "a[href], button, input, select, textarea, summary, label";
const aimingTime = 5000; // ms after the last input
const retryInterval = 250; // ms

/**
 * @typedef {object} Update
 * @property {() => void} render changes the content of the region
 * @property {unknown} [arrangement] JSON data that differs whenever the region's own controls would move
 */

/** @type {WeakMap<HTMLElement, string | undefined>} the arrangement that each region shows */
const arrangements = new WeakMap();
/** @type {Map<HTMLElement, Update>} the latest update of each region that waits under rule 3 */
const postponed = new Map();
/** @type {Set<HTMLElement>} the regions that keep their height under rule 2 */
const held = new Set();

/** @type {{x: number, y: number} | null} null if the mouse is outside the page, or the user has none */
let mouse = null;
let usesTouch = matchMedia("(pointer: coarse)").matches;
let lastInput = performance.now();

/**
 * Shows the result of the user's own action. The region takes the size that it needs.
 * @param {HTMLElement} region
 * @param {Update} update
 */
export function updatePrompted(region, update) {
  release(region);
  apply(region, update);
}

/**
 * Shows a change that the user did not ask for. The first content of a region always sets its size.
 * @param {HTMLElement} region
 * @param {Update} update
 */
export function updateUnprompted(region, update) {
  if (!arrangements.has(region)) {
    updatePrompted(region, update);
    return;
  }
  const rearranges = JSON.stringify(update.arrangement) !== arrangements.get(region);
  if (rearranges && isPointedAt(region)) {
    postponed.set(region, update);
    region.toggleAttribute("data-paused", true);
    return;
  }
  keepControlsInPlace(region, () => apply(region, update));
}

/**
 * @param {HTMLElement} region
 * @param {Update} update
 */
function apply(region, { render, arrangement }) {
  postponed.delete(region);
  region.removeAttribute("data-paused");
  region.toggleAttribute("data-live", true);
  arrangements.set(region, JSON.stringify(arrangement));
  render();
}

/**
 * Lets a region take its natural height, and undoes that before the next paint if a control has moved.
 * Measuring also covers indirect effects: sticky panels, and the scrolling of a page that became shorter.
 * @param {HTMLElement} region
 * @param {() => void} [change]
 */
function keepControlsInPlace(region, change) {
  const isBeingScrolled = held.has(region) && region.scrollTop > 0 && isUserActive();
  if (isBeingScrolled) { // Measuring would interrupt the gesture.
    change?.();
    return;
  }

  const controls = possibleTargets().filter((control) => !region.contains(control));
  const positions = controls.map((control) => control.getBoundingClientRect());
  const { height } = region.getBoundingClientRect();
  const regionScroll = region.scrollTop;
  const pageScroll = scrollY;

  release(region);
  change?.();
  const moved = controls.some((control, i) => Math.abs(control.getBoundingClientRect().top - positions[i].top) >= 1);
  if (!moved || height === 0) return;

  held.add(region);
  region.style.height = `${height}px`;
  region.dataset.held = region.scrollHeight > region.clientHeight ? "clipped" : "fits";
  region.scrollTop = regionScroll;
  if (scrollY !== pageScroll) scrollTo(scrollX, pageScroll);
}

/** @param {HTMLElement} region */
function release(region) {
  held.delete(region);
  region.style.height = "";
  delete region.dataset.held;
}

/** @returns {boolean} */
const isUserActive = () => performance.now() - lastInput < aimingTime;

/** @returns {Element | null} */
const elementUnderMouse = () => mouse && document.elementFromPoint(mouse.x, mouse.y);

/**
 * @param {Element} element
 * @returns {boolean}
 */
function isInViewport(element) {
  const { top, bottom, height } = element.getBoundingClientRect();
  return height > 0 && bottom > 0 && top < innerHeight;
}

/** @returns {Element[]} the controls that the user may be aiming at */
function possibleTargets() {
  if (isUserActive()) return [...document.querySelectorAll(controlSelector)].filter(isInViewport);
  const control = elementUnderMouse()?.closest(controlSelector);
  return control ? [control] : [];
}

/**
 * Reports whether the user may be aiming at a control within a region. A finger's position is not known in advance.
 * @param {HTMLElement} region
 * @returns {boolean}
 */
function isPointedAt(region) {
  const isNear = usesTouch || region.contains(elementUnderMouse());
  return isNear && possibleTargets().some((control) => region.contains(control));
}

/** @param {PointerEvent} event */
function trackPointer(event) {
  lastInput = performance.now();
  usesTouch = event.pointerType === "touch";
  mouse = usesTouch ? null : { x: event.clientX, y: event.clientY };
}

function retry() {
  for (const [region, update] of [...postponed]) updateUnprompted(region, update);
  for (const region of [...held]) keepControlsInPlace(region);
}

/** Starts to follow the user's input. */
export function begin() {
  for (const type of ["pointermove", "pointerdown", "pointerup"]) addEventListener(type, trackPointer);
  for (const type of ["keydown", "wheel", "touchmove"]) {
    addEventListener(type, () => {
      lastInput = performance.now();
    }, { passive: true });
  }
  document.documentElement.addEventListener("pointerleave", () => {
    mouse = null;
  });

  let width = innerWidth;
  addEventListener("resize", () => {
    if (innerWidth === width) return; // A phone changes the height when it hides its address bar.
    width = innerWidth;
    for (const region of [...held]) release(region);
  });
  setInterval(retry, retryInterval);
}
