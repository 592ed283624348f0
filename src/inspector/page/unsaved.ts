/** Asks before something that was typed, and is not saved yet, leaves the page. */
import { useLayoutEffect } from 'preact/hooks';

const unsaved = new Set<object>();

/** While `isUnsaved` holds, `mayLeave` asks first, and so does the browser. */
export const useUnsaved = (isUnsaved: boolean): void =>
  useLayoutEffect(() => {
    const edit = {};
    if (isUnsaved) unsaved.add(edit);
    return () => unsaved.delete(edit);
  }, [isUnsaved]);

export const confirmDiscard = (): boolean => confirm('Your edit is not saved. Discard it?');

export const mayLeave = (): boolean => {
  if (unsaved.size > 0 && !confirmDiscard()) return false;
  // One action may both close a key and change the view.
  unsaved.clear();
  return true;
};

addEventListener('beforeunload', (event) => {
  if (unsaved.size > 0) event.preventDefault();
});
