// The search in editors and diffs. They render only the lines near the screen, so the search of the browser misses the others.

import { openSearchPanel, search, searchKeymap, searchPanelOpen } from '@codemirror/search';
import type { Extension } from '@codemirror/state';
import { EditorView, ViewPlugin, keymap } from '@codemirror/view';

/** Opens the search with Ctrl+F also if nothing has the focus, unless the browser can see the whole text. */
const searchFromPage = ViewPlugin.define(view => {
  const onKey = (event: KeyboardEvent): void => {
    if (event.key.toLowerCase() !== 'f' || !(event.ctrlKey || event.metaKey) || event.defaultPrevented) return;
    const dialog = [...document.querySelectorAll('[role=dialog]')].at(-1);
    const isInFront = dialog?.contains(view.dom) ?? true;
    const isOlderSide = view.dom.classList.contains('cm-merge-a');
    const isRendered =
      view.visibleRanges.length === 1 && view.viewport.from === 0 && view.viewport.to === view.state.doc.length;
    if (!isInFront || isOlderSide || isRendered) return;
    event.preventDefault();
    openSearchPanel(view);
  };
  addEventListener('keydown', onKey);
  return { destroy: () => removeEventListener('keydown', onKey) };
});

export const searching: Extension = [search({ top: true }), keymap.of(searchKeymap), searchFromPage];

/** Calls `action` after the search has been opened. */
export const onSearch = (action: () => void): Extension =>
  EditorView.updateListener.of(({ startState, state }) => {
    if (searchPanelOpen(state) && !searchPanelOpen(startState)) queueMicrotask(action);
  });
