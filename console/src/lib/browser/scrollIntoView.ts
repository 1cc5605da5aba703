// On narrow screens the button that publishes is below the text, and what it causes is shown above the text.

/** A `ref` callback that scrolls an element into view when it mounts. */
export function scrollIntoViewRef(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: 'nearest' });
}
