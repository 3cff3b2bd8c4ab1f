/** The reason field of dialogs and forms that make changes. The server stores the reason together with the token's name. */
import type { JSX } from "preact";

export const REASON_KEY = "why";

export function ReasonField({ isRequired = false }: { readonly isRequired?: boolean }): JSX.Element {
  return (
    <label class="why-field">
      Reason <span>{isRequired ? "required, " : "optional, "}saved in the audit log</span>
      <input name={REASON_KEY} required={isRequired} autocomplete="off" />
    </label>
  );
}
