/**
 * Keyboard shortcuts for the list. J and K move between rows, X selects a row, and / focuses the search field for ids and
 * keys. Enter needs no handler, because the row's link has the focus.
 */
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

const STORED_AS = "holdfast.keys";
const FIND_FIELD = "find";

export const searchFieldProps = { id: FIND_FIELD } as const;

/**
 * Enables the shortcuts and shows a legend for them. Users can turn the shortcuts off, because speech input can trigger them
 * by accident.
 */
export function ListKeyboardShortcuts(): JSX.Element {
  const [isOn, setIsOn] = useState(() => localStorage.getItem(STORED_AS) !== "off");
  // A regular effect runs after the page is painted, and would miss a key pressed before then.
  useLayoutEffect(() => {
    if (!isOn) return undefined;
    addEventListener("keydown", follow);
    return () => removeEventListener("keydown", follow);
  }, [isOn]);
  const change = (): void => {
    localStorage.setItem(STORED_AS, isOn ? "off" : "on");
    setIsOn(!isOn);
  };
  return (
    <p class="keys">
      {isOn && (
        <>
          <span>
            <kbd>J</kbd> <kbd>K</kbd> move
          </span>
          <span>
            <kbd>X</kbd> select
          </span>
          <span>
            <kbd>Enter</kbd> open
          </span>
          <span>
            <kbd>/</kbd> search
          </span>
        </>
      )}
      <button class="plain" onClick={change}>
        {isOn ? "Disable keyboard shortcuts" : "Enable keyboard shortcuts"}
      </button>
    </p>
  );
}

function follow(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey || isTyping() || document.querySelector("dialog[open]"))
    return;
  if (handleShortcut(event.key.toLowerCase())) event.preventDefault();
}

function isTyping(): boolean {
  const { activeElement: focused } = document;
  if (focused instanceof HTMLInputElement) return focused.type !== "checkbox";
  return focused instanceof HTMLSelectElement || focused instanceof HTMLTextAreaElement;
}

/** Handles a shortcut. Returns false if the key is not a shortcut. */
function handleShortcut(key: string): boolean {
  const rows = [...document.querySelectorAll<HTMLElement>(".list tbody tr")];
  const current = rows.findIndex((row) => row.contains(document.activeElement));
  if (key === "j" || key === "k") {
    const next = key === "j" ? current + 1 : Math.max(0, current - 1);
    rows[Math.min(next, rows.length - 1)]?.querySelector("a")?.focus();
  } else if (key === "x") rows[current]?.querySelector("input")?.click();
  else if (key === "/") document.getElementById(FIND_FIELD)?.focus();
  else return false;
  return true;
}
