// Keys that are pressed while the palette is still loading. They must neither be lost nor reach the page below.

import { useLayoutEffect } from 'react';

export interface BufferedKeys {
  text: string;
  isEntered: boolean;
}

export const NO_KEYS: BufferedKeys = { text: '', isEntered: false };

/** A placeholder while the palette loads. */
export function KeyBuffer({
  onKeys,
  onClose,
}: {
  onKeys: (change: (before: BufferedKeys) => BufferedKeys) => void;
  onClose: () => void;
}) {
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      const { key } = event;
      if (event.ctrlKey || event.metaKey) return;
      if (key === 'Escape') onClose();
      else if (key === 'Enter') onKeys(before => ({ ...before, isEntered: true }));
      else if (key === 'Backspace') onKeys(({ text }) => ({ text: text.slice(0, -1), isEntered: false }));
      else if (key.length === 1) onKeys(({ text }) => ({ text: text + key, isEntered: false }));
      else return;
      event.preventDefault();
      event.stopPropagation();
    };
    addEventListener('keydown', onKey, true);
    return () => removeEventListener('keydown', onKey, true);
  });
  return null;
}
