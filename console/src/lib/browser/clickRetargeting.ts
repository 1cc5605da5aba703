// A browser delivers a click only if press and release hit the same element. Pages shift at moments that the user cannot
// foresee: a syntax error appears after a pause in typing, a diff finishes loading, a poll adds a notice. A button that
// moved between press and release would lose its click.

const CONTROLS = 'button, a[href], label, summary, input[type=checkbox], input[type=radio]';

const contains = (box: DOMRect, { clientX, clientY }: MouseEvent): boolean =>
  clientX >= box.left && clientX <= box.right && clientY >= box.top && clientY <= box.bottom;

/** Delivers a click to the control that was pressed, if the pointer is still where that control was. Dragging away still cancels it. */
export function keepClicksOnTarget(): void {
  let pressed: { control: Element; box: DOMRect } | null = null;
  const onPress = ({ target }: PointerEvent): void => {
    const control = target instanceof Element ? target.closest(CONTROLS) : null;
    pressed = control && { control, box: control.getBoundingClientRect() };
  };
  const onClick = (event: MouseEvent): void => {
    const last = pressed;
    pressed = null;
    // Clicks from the keyboard or from scripts have no count.
    if (!last || event.detail === 0) return;
    const { control, box } = last;
    if (!control.isConnected || event.composedPath().includes(control) || !contains(box, event)) return;
    const now = control.getBoundingClientRect();
    if (now.x === box.x && now.y === box.y) return;
    event.preventDefault();
    event.stopPropagation();
    if (!control.matches(':disabled')) control.dispatchEvent(new MouseEvent('click', event));
  };
  addEventListener('pointerdown', onPress, true);
  addEventListener('click', onClick, true);
}
