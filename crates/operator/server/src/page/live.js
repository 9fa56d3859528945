// Keeps <main> current, without disturbing focus, selection, open details or what is being typed.

const main = document.querySelector("main");
const connection = document.getElementById("connection");
const view = encodeURIComponent(location.pathname + location.search);
let pieces = [];

const isSame = (one, other) => one.nodeName === other.nodeName && one.id === other.id;

function update(shown, wanted) {
  if (shown.isEqualNode(wanted)) return;
  if (shown.nodeType !== Node.ELEMENT_NODE) {
    shown.nodeValue = wanted.nodeValue;
    return;
  }
  for (const { name } of [...shown.attributes]) {
    if (name !== "open" && !wanted.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
  updateChildren(shown, wanted);
}

// An element with an id stays that of its machine: what is typed into it must not move to another one.
function updateChildren(shown, wanted) {
  const ids = new Set([...wanted.children].map((child) => child.id));
  for (const child of [...shown.children]) {
    if (child.id && !ids.has(child.id)) child.remove();
  }
  const children = [...wanted.childNodes];
  children.forEach((child, index) => {
    const present = shown.childNodes[index];
    if (present && isSame(present, child)) update(present, child);
    else shown.insertBefore(child, present ?? null);
  });
  while (shown.childNodes.length > children.length) shown.lastChild.remove();
}

const events = new EventSource(`/ui/events?view=${view}`);

events.onmessage = ({ data }) => {
  pieces = JSON.parse(data).map((piece) => (typeof piece === "number" ? pieces[piece] : piece));
  const template = document.createElement("template");
  template.innerHTML = pieces.join("<tr");
  updateChildren(main, template.content);
  connection.textContent = "";
};

events.onerror = () => {
  const isOver = events.readyState === EventSource.CLOSED;
  connection.textContent = isOver ? "Not live: load the page again" : "Reconnecting…";
};
