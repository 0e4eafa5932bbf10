// Fetches the page again and patches its live regions in place, so that focus, typed text, open details and scrolling stay.
"use strict";

function patch(old, next) {
  if (old.nodeName !== next.nodeName || old.id !== next.id) return old.replaceWith(next);
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  if (old.hasAttribute("data-keep")) return;
  if (old.nodeName === "DETAILS") next.open = old.open;
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const before = [...old.childNodes], after = [...next.childNodes];
  after.forEach((node, i) => (i < before.length ? patch(before[i], node) : old.append(node)));
  before.slice(after.length).forEach((node) => node.remove());
}

function show(page) {
  const selection = getSelection();
  let paused = false;
  for (const details of document.querySelectorAll("details[id]")) page.getElementById(details.id)?.toggleAttribute("open", details.open);
  for (const region of document.querySelectorAll("[data-live]")) {
    if (!selection.isCollapsed && selection.containsNode(region, true)) paused = true;
    else patch(region, page.getElementById(region.id));
  }
  document.title = page.title;
  return paused ? "The part with selected text is paused." : "";
}

const interval = Number(document.body.dataset.interval), timeout = 10000;
let updated = new Date();

async function refresh() {
  const started = Date.now(), notice = document.getElementById("notice");
  let lost = false;
  try {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(timeout) });
    if (!response.ok) throw new Error(response.statusText);
    notice.textContent = show(new DOMParser().parseFromString(await response.text(), "text/html"));
    updated = new Date();
  } catch {
    lost = true;
    notice.textContent = `brokerlab does not respond: this page is from ${updated.toISOString().slice(11, 19)} UTC. If you started it again, open its new URL.`;
  }
  notice.hidden = !notice.textContent;
  document.body.classList.toggle("lost", lost);
  if (document.querySelector("[data-ended]")) return; // the server ends too, and the page stays as it is
  setTimeout(refresh, Math.max(interval - (Date.now() - started), interval / 4));
}

setTimeout(refresh, interval);
document.addEventListener("change", ({ target }) => { // other columns need another order
  if (["group-by", "closed"].includes(target.name) && target.form.elements.sort) target.form.elements.sort.value = "";
});
