// Draws the list, and turns clicks and keys into changes of it.
import { connect } from 'coterie/browser';
import { GROUP, shoppingList } from './list.js';
import { networkSwitch } from './network.js';
import { outboxOf } from './outbox.js';

const $ = (selector, parent = document) => parent.querySelector(selector);

const nodes = await (await fetch('/nodes.json')).json();
const wanted = new URLSearchParams(location.search).get('node');
const [here, there] = wanted === nodes[1].id ? nodes.toReversed() : nodes;

// `given` keeps this tab on its own node. Otherwise the client would use any that it can reach.
const db = connect(here.url, { addresses: 'given' });
const outbox = outboxOf(here.id);
const list = shoppingList(db, outbox);

document.title = `Shopping list · ${here.id}`;
$('#here').textContent = here.id;
$('#there').textContent = `Open a tab on ${there.id}`;
$('#there').href = `?node=${there.id}`;
$('#inspector').href = `${here.inspectorUrl}#data?group=${GROUP}`;
networkSwitch($('#network'), nodes);

/** Shows a notice until the user dismisses it. */
const notify = (text) => {
  const notice = $('#notice').content.firstElementChild.cloneNode(true);
  $('span', notice).textContent = text;
  $('button', notice).addEventListener('click', () => notice.remove());
  $('#error').append(notice);
};

/** Waits for the write of `change`. If that fails, it says so and calls `undo`. */
const save = async (change, write, undo) => {
  try {
    await write;
  } catch (error) {
    const outcome = error.outcome === 'unknown' ? 'may not have been' : 'was not';
    notify(`${change} ${outcome} saved: ${error.message}`);
    undo?.();
  }
};

const send = (item) =>
  save(`The item “${item.name}”`, list.send(item), () => {
    $('#new').value ||= item.name;
    draw();
  });

$('form').addEventListener('submit', (event) => {
  event.preventDefault();
  const input = $('#new');
  const name = input.value.trim();
  input.value = '';
  if (name === '') return;
  send(list.add(name));
  draw();
});

/** Makes the element of one item. Users' text only goes into `value` and attributes, never HTML. */
const newLine = () => {
  const element = $('#line').content.firstElementChild.cloneNode(true);
  const [bought, name, pending, remove] = element.children;
  let item;
  let isTyping = false;
  let unsavedTicks = 0;
  const show = (latest = item) => {
    item = latest;
    if (unsavedTicks === 0) bought.checked = item.bought === true;
    if (!isTyping) name.value = item.name;
    pending.hidden = !item.isPending;
    for (const control of [bought, name, remove]) control.disabled = !pending.hidden;
    bought.ariaLabel = `Bought ${item.name}`;
    remove.ariaLabel = `Remove ${item.name}`;
  };
  bought.addEventListener('change', async () => {
    const before = item;
    let hasFailed = false;
    unsavedTicks += 1;
    const write = list.tick(item, bought.checked);
    await save(`The tick of “${item.name}”`, write, () => (hasFailed = true));
    unsavedTicks -= 1;
    if (hasFailed || item !== before) show();
  });
  remove.addEventListener('click', ({ detail: clicks }) => {
    // The second click of a double click hits the item that has moved up.
    if (clicks < 2) save(`The removal of “${item.name}”`, list.remove(item));
  });
  name.addEventListener('input', () => (isTyping = true));
  name.addEventListener('keydown', ({ key, isComposing }) => {
    if (key === 'Enter' && !isComposing) name.blur();
  });
  name.addEventListener('blur', () => {
    const typed = isTyping ? name.value.trim() : '';
    isTyping = false;
    if (typed === '' || typed === item.name) show();
    else save(`The new name “${typed}” of “${item.name}”`, list.rename(item, typed), show);
  });
  return { element, show };
};

// Lines are kept and updated, not drawn anew, so that a change from afar takes nobody's focus.
const lines = new Map();
let saved;
const draw = () => {
  const pending = outbox.items().map((item) => ({ ...item, isPending: true }));
  const items = [...(saved?.items ?? []), ...pending].sort((a, b) => (a.id < b.id ? -1 : 1));
  const ids = new Set(items.map(({ id }) => id));
  for (const [id, { element }] of lines) {
    if (ids.has(id)) continue;
    lines.delete(id);
    element.remove();
  }
  for (const [index, item] of items.entries()) {
    if (!lines.has(item.id)) {
      lines.set(item.id, newLine());
      $('ul').insertBefore(lines.get(item.id).element, $('ul').children[index]);
    }
    lines.get(item.id).show(item);
  }
  $('#empty').hidden = saved === undefined || items.length > 0;
  $('#others').hidden = !saved?.others;
  $('#others span').textContent = saved?.others;
};

for (const item of outbox.items()) send(item);
draw();

try {
  for await (saved of list.watch()) draw();
} catch (error) {
  notify(`The list cannot be shown: ${error.message}`);
}
