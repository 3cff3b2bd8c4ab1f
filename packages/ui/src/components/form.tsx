/**
 * The form of the console and the dashboard. A form has exactly one action, because Enter in any field activates the first
 * submit button. The `forms` rule in `tools/tidy` enforces this.
 */

import type { ComponentChildren, JSX } from "preact";

import { ignoreRepeatedClick, isImeComposing } from "./input-events.ts";

type FormProps = {
  readonly class?: string;
  readonly role?: "search";
  readonly "aria-label"?: string;
  readonly onInput?: () => void;
  readonly onSubmit?: (event: SubmitEvent) => void;
  readonly children: ComponentChildren;
};

/**
 * The attributes of a textarea whose text is used verbatim. Enter acts as in a single-line field, because a trailing line break
 * would be an invisible part of the value.
 */
export const VERBATIM_TEXTAREA_PROPS = {
  "data-verbatim": "",
  placeholder: "Shift+Enter adds a line",
} as const;

export function Form({ onSubmit, ...props }: FormProps): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    onSubmit?.(event);
  };
  return <form {...props} onSubmit={submit} onKeyDown={guardEnter} onClickCapture={ignoreRepeatedClick} />;
}

/** Lets Enter submit the form only if it means "I have finished". */
function guardEnter(event: KeyboardEvent): void {
  const { key, target } = event;
  if (key !== "Enter") return;
  const isMultiline = target instanceof HTMLTextAreaElement;
  if (isMultiline && (event.shiftKey || !("verbatim" in target.dataset))) return;
  if (event.repeat || isImeComposing(event)) return event.preventDefault();
  if (!isMultiline && !(target instanceof HTMLInputElement)) return;
  if (target.type === "checkbox" || target.type === "radio") return event.preventDefault();
  // A multiline field holds the value for the name or key before it, so the form is not complete yet.
  const fields = [...(target.form?.querySelectorAll<HTMLElement>("input, select, textarea") ?? [])];
  const later = fields.slice(fields.indexOf(target) + 1);
  if (later.some((field) => field instanceof HTMLTextAreaElement)) {
    event.preventDefault();
    later[0]?.focus();
  } else if (isMultiline) {
    event.preventDefault();
    // Unlike `requestSubmit`, a click does nothing while the button is disabled.
    target.form?.querySelector<HTMLElement>("button:not([type=button])")?.click();
  }
}

/** An input for names and other exact values, which the browser must not complete or spell-check. */
export function TextInput(props: JSX.IntrinsicElements["input"]): JSX.Element {
  return <input autocomplete="off" spellcheck={false} {...props} />;
}

/** Returns the value of a field of the form in which the event occurred. Text that the user has entered is trimmed. */
export function formValue(event: Event, name: string): string {
  const form = (event.target as Element).closest("form") ?? undefined;
  const value = new FormData(form).get(name);
  if (typeof value !== "string") return "";
  // An input removes the line breaks of its initial value, which must survive an edit of another field.
  const field = form?.elements.namedItem(name);
  const initial = field instanceof HTMLInputElement ? field.defaultValue : "";
  return value === initial.replaceAll(/[\r\n]/g, "") ? initial : value.trim();
}
