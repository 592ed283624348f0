/** Asks for an admin's token, where the node shows keys and values only to admins. */
import { Empty } from './bits.tsx';
import { isGuest, savedToken, signIn } from './store.ts';

/** A longer token would not fit into the headers that a node accepts. */
const TOKEN_LENGTH_MAX = 512;

export const TokenForm = () =>
  isGuest.value ? (
    <form
      class="banner token"
      onSubmit={(event) => {
        event.preventDefault();
        signIn(event.currentTarget.querySelector('input')!.value.trim());
      }}
    >
      <span role="status">
        {savedToken() === ''
          ? 'Keys and values are hidden.'
          : "That token is unknown here, has expired, or is not an admin's."}
      </span>
      <input
        type="password"
        autocomplete="off"
        maxLength={TOKEN_LENGTH_MAX}
        placeholder="an admin's token"
        aria-label="an admin's token"
      />
      <button>show keys</button>
    </form>
  ) : null;

export const KeysHidden = () => (
  <Empty title="Keys and values need an admin's token">
    Enter one at the top of the page. To make one, run{' '}
    <code>coterie token add --file tokens.json --name me --role admin</code> on the node's tokens
    file, and send the node SIGHUP.
  </Empty>
);
