/** Shows that a user action is in progress, or its outcome. */
import { errorText, SafeText, StatusIcon, type StatusIconName } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

import type { TrackedAction, DashboardActionOutcome } from "../session/action-tracker.ts";

/** The icon of each outcome, and the text that follows the action's label. */
const OUTCOMES: Readonly<Record<DashboardActionOutcome, readonly [StatusIconName, string]>> = {
  succeeded: ["done", " succeeded."],
  failed: ["fail", " failed: "],
  cancelled: ["cancelled", " was cancelled."],
  overtaken: ["warn", ": Another change took effect first."],
  outdated: ["warn", " was rejected, because the environment changed before the request arrived."],
  unknown: ["warn", ": The outcome is unknown, because the request was interrupted. Checking with Slipway…"],
  "in progress": ["run", " is still in progress."],
  "no effect": ["warn", " has not taken effect."],
  unverified: [
    "warn",
    ": The outcome is unknown, because the request was interrupted. Check this page before you try again.",
  ],
};

type ActionStatusProps = {
  readonly tracked: TrackedAction | undefined;
  /** Describes the current state. It is shown after a known outcome. */
  readonly children?: ComponentChildren;
};

export function ActionStatusLine({ tracked, children }: ActionStatusProps): JSX.Element {
  const outcome = tracked?.outcome;
  const [mark, text] = outcome === undefined ? (["run", "…"] as const) : OUTCOMES[outcome];
  return (
    <p class={outcome === "failed" ? "doing problem" : "doing"} role="status">
      {tracked !== undefined && (
        <>
          <StatusIcon mark={mark} /> {tracked.label}
          {text}
          {outcome === "failed" && <SafeText>{errorText(tracked.problem)}</SafeText>}
          {outcome !== undefined && outcome !== "unknown" && children}
          {outcome === "succeeded" && tracked.note !== undefined && ` ${tracked.note}`}
        </>
      )}
    </p>
  );
}

export function isActionPending(action: TrackedAction | undefined): boolean {
  return action !== undefined && action.outcome === undefined;
}

type Field = HTMLInputElement | HTMLTextAreaElement;

/**
 * Clears a form when its request is sent, so that anything the user types while the request is in flight is not lost. If the
 * request fails, the values are restored, unless the user has typed new ones.
 */
export async function submitAndClear<Result>(
  form: HTMLFormElement,
  request: Promise<Result>,
): Promise<Result> {
  const fields = [...form.querySelectorAll<Field>("input:not([type=checkbox]), textarea")];
  const values = fields.map(({ value }) => value);
  for (const field of fields) field.value = "";
  try {
    return await request;
  } catch (error) {
    if (fields.every(({ value }) => value === ""))
      for (const [index, field] of fields.entries()) field.value = values[index] ?? "";
    throw error;
  }
}
