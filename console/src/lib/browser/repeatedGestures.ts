// One gesture must not both request and confirm an action. The second click of a double click can hit a button that the
// first one has just shown or relabeled, and so can the repeats of a key that is held down.

const BUTTONS = 'button, a[href], [role=menuitem]';

function cancel(event: Event): void {
  event.preventDefault();
  event.stopImmediatePropagation();
}

export function ignoreRepeatedGestures(): void {
  let first: { button: Element | null; label: string | null | undefined } | undefined;
  const onClick = (event: MouseEvent): void => {
    const button = event.target instanceof Element ? event.target.closest(BUTTONS) : null;
    const label = button?.textContent;
    if (event.detail < 2) first = { button, label };
    // Quick clicks on an unchanged button, such as Next, all count.
    else if (button && (button !== first?.button || label !== first.label)) cancel(event);
  };
  const onKey = (event: KeyboardEvent): void => {
    if (!event.repeat || event.key !== 'Enter') return;
    const isInText = event.target instanceof Element && event.target.matches('textarea, .cm-content, .cm-search *');
    if (!isInText || event.ctrlKey || event.metaKey) cancel(event);
  };
  addEventListener('click', onClick, true);
  addEventListener('keydown', onKey, true);
}
