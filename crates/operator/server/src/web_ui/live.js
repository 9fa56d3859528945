// Updates <main> in place, preserving focus, selection, open <details> and unsubmitted input.

const main = document.querySelector("main");
const connection = document.getElementById("connection");
const view = encodeURIComponent(location.pathname + location.search);
let pieces = [];

const isSame = (one, other) => one.nodeName === other.nodeName && one.id === other.id;

function update(shown, desired) {
  if (shown.isEqualNode(desired)) return;
  if (shown.nodeType !== Node.ELEMENT_NODE) {
    shown.nodeValue = desired.nodeValue;
    return;
  }
  for (const { name } of [...shown.attributes]) {
    if (name !== "open" && !desired.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of desired.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
  updateChildren(shown, desired);
}

// Elements are matched by id, so that text typed into one machine's form never moves to another's.
function updateChildren(shown, desired) {
  const ids = new Set([...desired.children].map((child) => child.id));
  for (const child of [...shown.children]) {
    if (child.id && !ids.has(child.id)) child.remove();
  }
  const children = [...desired.childNodes];
  children.forEach((child, index) => {
    const present = shown.childNodes[index];
    if (present && isSame(present, child)) update(present, child);
    else shown.insertBefore(child, present ?? null);
  });
  while (shown.childNodes.length > children.length) shown.lastChild.remove();
}

// All pending machines share one form, so Enter has to choose the button of its own row.
main.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.isComposing || !event.target.matches(".fields input")) return;
  event.preventDefault();
  event.target.closest(".fields").querySelector("button").click();
});

// The first update repeats the whole view, so it must not compete with the first paint.
await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));

const events = new EventSource(`/ui/events?view=${view}`);

events.onmessage = ({ data }) => {
  pieces = JSON.parse(data).map((piece) => (typeof piece === "number" ? pieces[piece] : piece));
  const template = document.createElement("template");
  template.innerHTML = pieces.join("<tr");
  updateChildren(main, template.content);
  connection.textContent = "";
};

events.onerror = () => {
  const isClosed = events.readyState === EventSource.CLOSED;
  connection.textContent = isClosed ? "Disconnected: reload the page" : "Reconnecting…";
};
