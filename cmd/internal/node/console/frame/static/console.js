// @ts-check
// Live updates and the choice of theme. Every page also works without this script.
"use strict";

/** How long the node may take to answer before the page says that it does not, in ms. */
const ANSWER_TIMEOUT = 6000;
const THEME_KEY = "dynaring-theme";

let paused = false;
let lastUpdate = new Date();

/**
 * @param {string} id
 * @returns {HTMLElement} an element of the layout
 */
function element(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Makes a node equal to another, and keeps every node that need not change. So the focus, the
 * selection and the scroll positions survive an update.
 * @param {Node} shown
 * @param {Node} fresh
 */
function patchNode(shown, fresh) {
  if (shown.isEqualNode(fresh)) return;
  if (shown instanceof Element && fresh instanceof Element) {
    patchAttributes(shown, fresh);
    patchChildren(shown, fresh);
  } else {
    shown.nodeValue = fresh.nodeValue;
  }
}

/**
 * @param {Element} shown
 * @param {Element} fresh
 */
function patchAttributes(shown, fresh) {
  for (const name of shown.getAttributeNames()) {
    // The user, not the node, decides whether a <details> is open.
    if (!fresh.hasAttribute(name) && name !== "open") shown.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (shown.getAttribute(name) !== value && name !== "open") shown.setAttribute(name, value);
  }
}

/**
 * Pairs children by their id, and those without one by their tag and order.
 * @param {Element} shown
 * @param {Element} fresh
 */
function patchChildren(shown, fresh) {
  /** @type {(node: Node) => string} */
  const keyOf = (node) => node.nodeName + "#" + (node instanceof Element ? node.id : "");
  const unpaired = Map.groupBy(shown.childNodes, keyOf);
  const children = [...fresh.childNodes].map((child) => {
    const partner = unpaired.get(keyOf(child))?.shift();
    if (partner) patchNode(partner, child);
    return partner ?? child;
  });
  for (const child of [...unpaired.values()].flat()) child.remove();
  let next = shown.firstChild;
  for (const child of children) {
    if (child === next) next = child.nextSibling;
    else shown.insertBefore(child, next);
  }
}

/** @param {Document} page the current page, as the node renders it now */
function showPage(page) {
  const focused = document.activeElement;
  for (const id of ["top", "main"]) patchNode(element(id), page.getElementById(id) ?? element(id));
  element("pause")?.setAttribute("aria-pressed", String(paused));
  if (focused instanceof HTMLElement && focused !== document.activeElement) {
    focused.focus({ preventScroll: true }); // moving an element takes its focus
  }
  document.title = page.title;
  element("offline").hidden = true;
  lastUpdate = new Date();
}

/** Says that the node does not answer, with links to the other consoles that the page knows. */
function showOffline() {
  const banner = element("offline");
  if (!banner.hidden) return;
  const node = element("main").dataset.node || "This node";
  banner.textContent =
    `${node} does not answer. This page shows the state of ${lastUpdate.toLocaleTimeString()}, ` +
    "and updates itself when the node is back.";
  for (const link of [...document.querySelectorAll("a[data-console]")].slice(0, 3)) {
    const other = document.createElement("a");
    other.href = link.getAttribute("href") ?? "";
    other.textContent = `Open ${link.textContent}`;
    banner.append(" ", other);
  }
  banner.hidden = false;
}

/** Says how old a page is that the user has paused. */
function showPause() {
  const seconds = Math.round((Date.now() - lastUpdate.getTime()) / 1000);
  const age = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  element("pause")?.setAttribute("aria-pressed", String(paused));
  element("paused").textContent = `Paused. This page shows the state of ${lastUpdate.toLocaleTimeString()}, ${age} ago.`;
  element("paused").hidden = !paused;
}

/** Pauses the updates, or resumes them. The banner stays until the page is up to date. */
async function togglePause() {
  paused = !paused;
  if (!paused) await updatePage();
  showPause();
}

/** Fetches the page again. A refusal is a page too: the login form, or what the node waits for. */
async function updatePage() {
  try {
    const response = await fetch(location.href, {
      headers: { Accept: "text/html" },
      signal: AbortSignal.timeout(ANSWER_TIMEOUT),
    });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (page.getElementById("main")) showPage(page);
    else showOffline(); // a proxy has answered, or a node that is still starting
  } catch {
    showOffline();
  }
}

/** Updates the page for as long as it asks for that, but not while nobody can see it. */
async function keepPageUpdated() {
  for (let wait; (wait = Number(element("main").dataset.refresh)) > 0; ) {
    await new Promise((resolve) => setTimeout(resolve, wait));
    if (paused) showPause();
    else if (!document.hidden) await updatePage();
  }
}

function toggleTheme() {
  const root = document.documentElement;
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const theme = (root.dataset.theme ?? system) === "dark" ? "light" : "dark";
  root.dataset.theme = theme;
  if (theme === system) localStorage.removeItem(THEME_KEY); // follow the system again
  else localStorage.setItem(THEME_KEY, theme);
}

document.addEventListener("click", (event) => {
  const button = event.target instanceof Element ? event.target.closest("button") : null;
  if (button?.id === "theme") toggleTheme();
  if (button?.id === "pause") togglePause();
});
document.addEventListener("DOMContentLoaded", keepPageUpdated);

// This runs before the first paint, so that the page never flashes in the other theme.
const savedTheme = localStorage.getItem(THEME_KEY);
if (savedTheme) document.documentElement.dataset.theme = savedTheme;
