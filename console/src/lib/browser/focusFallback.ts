import { type RefObject, useEffect } from 'react';

/** Focuses the page when an action removes the focused control, so that keyboard users do not start again at the navigation. */
export function useFocusFallback(page: RefObject<HTMLElement | null>): void {
  useEffect(() => {
    let focused: Element | null = null;
    const recordFocus = (): void => {
      focused = document.activeElement;
    };
    const observer = new MutationObserver(() => {
      const isLost = focused?.isConnected === false && document.activeElement === document.body;
      if (isLost && !document.querySelector('[role=dialog]')) page.current?.focus({ preventScroll: true });
    });
    document.addEventListener('focusin', recordFocus);
    observer.observe(document.body, { childList: true, subtree: true });
    return () => {
      document.removeEventListener('focusin', recordFocus);
      observer.disconnect();
    };
  }, [page]);
}
