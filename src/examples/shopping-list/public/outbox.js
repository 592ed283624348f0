// New items that no node has confirmed yet. They are kept in the browser, so they outlast the tab.
export const outboxOf = (owner) => {
  const prefix = `outbox ${owner} `;
  return {
    add: ({ id, name }) => localStorage.setItem(prefix + id, name),
    has: (id) => localStorage.getItem(prefix + id) !== null,
    delete: (id) => localStorage.removeItem(prefix + id),
    items: () =>
      Object.entries(localStorage)
        .filter(([key]) => key.startsWith(prefix))
        .map(([key, name]) => ({ id: key.slice(prefix.length), name })),
  };
};
