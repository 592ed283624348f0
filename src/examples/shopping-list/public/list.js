// The shopping list as data: one group, with a row for each item.
import { addWinsMap } from 'coterie/browser';

export const GROUP = 'list:groceries';

// An item is a map of `name` and `bought`. Its siblings merge field by field, so a tick on one
// side of a cut and a new name on the other are both kept.
const merge = addWinsMap();

const pause = () => new Promise((resolve) => setTimeout(resolve, 1000));

/** Returns undefined for a row of another shape, which any client of the cluster can write. */
const itemOf = (row) => {
  try {
    const { name, bought } = row.as(merge).toObject();
    if (typeof name !== 'string') return undefined;
    return { id: row.sortText(), name, bought, context: row.context };
  } catch {
    return undefined;
  }
};

export const shoppingList = (db, outbox) => {
  /** The latest change that this tab has made to each item. */
  const changes = new Map();

  const change = ({ id, name }, field, value) => {
    const edit = (item) => {
      // Somebody may have removed the item a moment ago. Then this change brings it back.
      if (!item.has('name')) item.set('name', name);
      item.set(field, value);
    };
    changes.set(id, db.update([GROUP, id], edit, { merge }));
    return changes.get(id);
  };

  return {
    /** Puts an item into the outbox, and returns it for `send`. */
    add(name) {
      // The id is the row's sort key. It begins with the time, so new items come last.
      const item = { id: `${new Date().toISOString()} ${crypto.randomUUID()}`, name };
      outbox.add(item);
      return item;
    },

    /** Tries until the item is saved, or refused for good. A repeat writes the same row. */
    async send({ id, name }) {
      const edit = (item) => (item.has('name') ? item : item.set('name', name));
      while (outbox.has(id)) {
        try {
          await db.update([GROUP, id], edit, { merge });
          outbox.delete(id);
        } catch (error) {
          if (!error.retryable) {
            outbox.delete(id);
            throw error;
          }
          await pause();
        }
      }
    },

    rename: (item, name) => change(item, 'name', name),
    tick: (item, bought) => change(item, 'bought', bought),

    // The context limits the delete to what this user saw. An item that somebody else has changed
    // meanwhile stays on the list.
    async remove({ id, context }) {
      // The watch may not have delivered this user's own change yet, so delete that too.
      const own = await changes.get(id)?.catch(() => undefined);
      changes.delete(id);
      await db.delete([GROUP, id], { context });
      if (own) await db.delete([GROUP, id], { context: own.context });
    },

    /** Yields the saved items and the number of other rows: at once, and again after each change. */
    async *watch() {
      const rows = new Map();
      let isComplete = false;
      for await (const row of watchPatiently(db)) {
        if (row.reset) {
          rows.clear();
          isComplete = false;
        } else if (row.caughtUp) {
          isComplete = true;
        } else {
          const id = new TextDecoder().decode(row.sort);
          // The row proves that the item was saved, even if the reply was lost.
          outbox.delete(id);
          if (row.state === 'found') rows.set(id, itemOf(row));
          else rows.delete(id);
        }
        if (!isComplete) continue;
        const items = [...rows.values()].filter((item) => item !== undefined);
        yield { items, others: rows.size - items.length };
      }
    },
  };
};

/** A watch reconnects by itself once it has begun, but fails if it cannot begin in time. */
async function* watchPatiently(db) {
  for (;;) {
    try {
      return yield* db.watchGroup(GROUP);
    } catch (error) {
      if (!error.retryable) throw error;
      yield { reset: true };
      await pause();
    }
  }
}
