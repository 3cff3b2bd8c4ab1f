/**
 * The form of the console and the dashboard. A form has exactly one action, because Enter in any field activates the first
 * submit button. The `forms` rule in `tools/tidy` enforces this.
 */
import type { ComponentChildren, JSX } from "preact";

import { ignoreRepeatedClick, isComposing } from "./input-events.ts";

type FormProps = {
  readonly class?: string;
  readonly role?: "search";
  readonly "aria-label"?: string;
  readonly onInput?: () => void;
  readonly onSubmit?: (event: SubmitEvent) => void;
  readonly children: ComponentChildren;
};

export function Form({ onSubmit, ...props }: FormProps): JSX.Element {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    onSubmit?.(event);
  };
  return <form {...props} onSubmit={submit} onKeyDown={guardEnter} onClickCapture={ignoreRepeatedClick} />;
}

/** Prevents the browser from submitting the form on an Enter that does not mean "I have finished". */
function guardEnter(event: KeyboardEvent): void {
  const { key, target } = event;
  if (key !== "Enter" || target instanceof HTMLTextAreaElement) return;
  if (event.repeat || isComposing(event)) return event.preventDefault();
  if (!(target instanceof HTMLInputElement)) return;
  if (target.type === "checkbox" || target.type === "radio") return event.preventDefault();
  // A multiline field holds the value for the name or key before it, so the form is not complete yet.
  const fields = [...(target.form?.querySelectorAll<HTMLElement>("input, select, textarea") ?? [])];
  const later = fields.slice(fields.indexOf(target) + 1);
  if (!later.some((field) => field instanceof HTMLTextAreaElement)) return;
  event.preventDefault();
  later[0]?.focus();
}
