/** Recognizes key presses and clicks that must not trigger an action. */

const IME_KEY_CODE = 229;

/** Returns true if an input method handles the key. Safari ends the composition first, and reports only the key code. */
export function isImeComposing(event: KeyboardEvent): boolean {
  return event.isComposing || event.keyCode === IME_KEY_CODE;
}

/**
 * Discards the second click of a double click on a button. By then, the request may have completed, or a confirmation may have
 * appeared under the pointer. Use this in the capture phase.
 */
export function ignoreRepeatedClick(event: MouseEvent): void {
  if (event.detail < 2 || (event.target as Element).closest("button") === null) return;
  event.preventDefault();
  event.stopPropagation();
}
