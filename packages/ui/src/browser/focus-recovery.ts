/**
 * Keeps the keyboard focus nearby when the focused element is removed or disabled. Browsers move it to the body instead.
 *
 * Invariant: the focus never moves to a different control, because a second Enter would activate that control.
 */

const ROW = "li, tr";

type FocusLocation = {
  readonly element: HTMLElement;
  readonly dialog: HTMLDialogElement | null;
  /** The replacements, best first. They are listed in advance, because a removed element has no ancestors. */
  readonly fallbacks: readonly Element[];
};

/** A disabled control, which gets the focus back from `holder` if it is enabled with the same label. */
type SuspendedControl = {
  readonly control: HTMLElement;
  readonly label: string | null;
  readonly holder: Element;
};

/** Returns a function that stops the recovery. */
export function startFocusRecovery(): () => void {
  // The last location in the page, followed by the last location in each open dialog.
  let locations: readonly FocusLocation[] = [];
  let suspended: SuspendedControl | undefined;

  const record = (): void => {
    const element = focusedElement();
    if (element === undefined) return;
    const dialog = element.closest("dialog");
    const outer = locations.filter((each) => each.dialog !== dialog && isOpen(each));
    locations = [...outer, { element, dialog, fallbacks: fallbacksOf(element) }];
    if (element !== suspended?.holder) suspended = undefined;
  };
  const recover = (): void => {
    const last = locations.findLast(isOpen);
    if (last === undefined) return;
    if (focusedElement() === undefined) {
      const { element: control, fallbacks } = last;
      const holder = [control, ...fallbacks, document.querySelector("h1")].find(isAvailable);
      if (holder === undefined) return;
      moveFocus(holder);
      if (control.matches(":disabled")) suspended = { control, label: control.textContent, holder };
    } else if (suspended !== undefined && isAvailable(suspended.control)) {
      if (suspended.control.textContent === suspended.label) moveFocus(suspended.control);
      suspended = undefined;
    }
    record();
  };
  // The observer runs before this timer. If nothing has the focus by then, the user has cleared it.
  const forgetIfCleared = ({ target }: FocusEvent): void =>
    void setTimeout(() => {
      if (focusedElement() === undefined) locations = locations.filter(({ element }) => element !== target);
    });

  const observer = new MutationObserver(recover);
  observer.observe(document.body, { subtree: true, childList: true, attributeFilter: ["disabled", "open"] });
  document.addEventListener("focusin", record);
  document.addEventListener("focusout", forgetIfCleared);
  return () => {
    observer.disconnect();
    document.removeEventListener("focusin", record);
    document.removeEventListener("focusout", forgetIfCleared);
  };
}

/** A control that was just disabled, or whose dialog was just closed, stays the active element until the next frame. */
function focusedElement(): HTMLElement | undefined {
  const element = document.activeElement as HTMLElement | null;
  return element?.matches("body, :disabled, dialog:not([open]) *") === false ? element : undefined;
}

function isOpen({ dialog }: FocusLocation): boolean {
  return dialog === null || (dialog.isConnected && dialog.open);
}

/** A removed element and an empty list have no height. */
function isAvailable(element: Element | null): element is HTMLElement {
  return element instanceof HTMLElement && element.offsetHeight > 0 && !element.matches(":disabled");
}

/** Returns the element's ancestors, innermost first, and then its heading. A row is followed by its adjacent rows. */
function fallbacksOf(element: Element): readonly Element[] {
  const siblings = element.matches(ROW) ? [element.nextElementSibling, element.previousElementSibling] : [];
  const rows = siblings.filter((row) => row !== null);
  const parent = element.parentElement;
  if (parent === null || parent.matches("main, body")) return precedingHeading(element);
  return [...rows, parent, ...fallbacksOf(parent)];
}

function precedingHeading(element: Element): readonly Element[] {
  const previous = element.previousElementSibling;
  if (previous === null) return [];
  return previous.matches("h2") ? [previous] : precedingHeading(previous);
}

/** Makes a container focusable only while it has the focus, so that later clicks do not focus it. */
function moveFocus(element: HTMLElement): void {
  if (element.tabIndex < 0 && !element.hasAttribute("tabindex")) {
    element.tabIndex = -1;
    element.addEventListener("blur", function restore() {
      // The event also fires when the user switches to another window.
      if (document.activeElement === element) return;
      element.removeAttribute("tabindex");
      element.removeEventListener("blur", restore);
    });
  }
  element.focus({ preventScroll: true });
}
