// On narrow screens the button that publishes is below the text, and what it causes is shown above the text.

/** As the `ref` of an element: scrolls to it when it appears, unless it is visible. */
export function intoSight(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: 'nearest' });
}
