// The shopping list as data: one group, with a row for each item.
import { addWinsMap } from 'coterie/browser';

export const GROUP = 'list:groceries';

// An item is a map of `name` and `bought`. Its siblings merge field by field, so a tick on one
// side of a cut and a new name on the other are both kept.
const merge = addWinsMap();

export const shoppingList = (db) => {
  const change = ({ id, name }, field, value) => {
    const edit = (item) => {
      // Somebody may have removed the item a moment ago. Then this change brings it back.
      if (!item.has('name')) item.set('name', name);
      item.set(field, value);
    };
    return db.update([GROUP, id], edit, { merge });
  };

  return {
    add(name) {
      // The id is the row's sort key. It begins with the time, so new items come last.
      const id = `${new Date().toISOString()} ${crypto.randomUUID()}`;
      return db.update([GROUP, id], (item) => item.set('name', name), { merge });
    },
    rename: (item, name) => change(item, 'name', name),
    tick: (item, bought) => change(item, 'bought', bought),

    // The context limits the delete to what this user saw. An item that somebody else has changed
    // meanwhile stays on the list.
    remove: ({ id, context }) => db.delete([GROUP, id], { context }),

    /** Yields all items in order: first the present ones, and again after each change. */
    async *watch() {
      const items = new Map();
      let isComplete = false;
      for await (const row of db.watchGroup(GROUP)) {
        if (row.reset) {
          items.clear();
          isComplete = false;
        } else if (row.caughtUp) {
          isComplete = true;
        } else {
          const id = new TextDecoder().decode(row.sort);
          if (row.values.length === 0) items.delete(id);
          else items.set(id, { ...row.as(merge).toObject(), id, context: row.context });
        }
        if (isComplete) yield [...items.keys()].sort().map((id) => items.get(id));
      }
    },
  };
};
