// The switch that cuts the network between the nodes. A real application has no such thing.
import { connect } from 'coterie/browser';

const TEXTS = {
  connected: ['The nodes are connected.', 'Cut the network'],
  cut: ['The network is cut. Keep editing in both tabs.', 'Heal the network'],
  stopped: ['The nodes do not answer.', 'Cut the network'],
};

export const networkSwitch = (element, [first, second]) => {
  const [label, button] = element.children;
  // A cut works in both directions, so all tabs set and read it at the first node.
  const db = connect(first.url, { addresses: 'given', timeoutMs: 2000 });
  const ask = async (command, args) => {
    const state = await db.admin(command, args).then(
      ({ cutTo }) => (cutTo.length > 0 ? 'cut' : 'connected'),
      () => 'stopped',
    );
    if (element.dataset.state === state) return;
    element.dataset.state = state;
    [label.textContent, button.textContent] = TEXTS[state];
    button.disabled = state === 'stopped';
  };
  button.addEventListener('click', () => {
    const type = element.dataset.state === 'cut' ? 'heal' : 'cut';
    ask('fault.apply', { fault: { type, peer: second.id } });
  });
  const poll = () => ask('fault.show').then(() => setTimeout(poll, 500));
  poll();
};
