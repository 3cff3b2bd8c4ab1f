/**
 * Restarts a completed invocation from its failed step, from the beginning, or from a chosen step, optionally with a
 * different input or step result. Asks for confirmation before repeating any work that succeeded.
 */
import type { InvocationActionResponse, InvocationDetail, RestartPlan, RestartStep } from "@holdfast/client";
import { capitalized, type InvocationActionRequest } from "@holdfast/protocol";
import { shownLine } from "@holdfast/protocol";
import { errorText, fieldOf, goTo, REASON_FIELD, ReasonField, shownCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { typedJson } from "../forms/typed-json.ts";
import { useSession, withReason } from "../frame/session.ts";
import { Problem } from "../parts/use-work.tsx";

export type Restart = {
  /** The question shown as the dialog's title. */
  readonly title: string;
  readonly fromCommand: number | "failed";
  /** The result of the command `fromCommand` as JSON, for the operator to edit. */
  readonly result?: string;
  /** The input as JSON, for the operator to edit. */
  readonly input?: string;
  /** If true, asks for confirmation only if the restart would repeat something that succeeded. */
  readonly isDirect?: boolean;
};

type RestartOptions = Pick<InvocationActionRequest, "fromCommand" | "result" | "input">;

type RunAgainProps = {
  readonly detail: InvocationDetail;
  readonly asked: Restart;
  readonly onClose: () => void;
};

export function RunAgain({ detail: { id }, asked, onClose }: RunAgainProps): JSX.Element {
  const { admin } = useSession();
  const dialog = useRef<HTMLDialogElement>(null);
  const [plan, setPlan] = useState<InvocationActionResponse>();
  const [problem, setProblem] = useState<string>();
  // The input determines which steps are kept, so after an edit the new plan is previewed before the restart.
  const [isTyped, setIsTyped] = useState(false);
  const { title, fromCommand, result, input, isDirect = false } = asked;

  const refused = (error: unknown): void => {
    setProblem(errorText(error));
    dialog.current?.showModal();
  };
  const restart = async (options: RestartOptions, reason = ""): Promise<void> => {
    const { newInvocationId = id } = await withReason(admin, reason).invocations.restart(id, options);
    onClose();
    goTo(["invocations", newInvocationId]);
  };
  const showPlan = async (options: RestartOptions): Promise<void> => {
    const response = await admin.invocations.restart(id, { ...options, dryRun: true });
    setPlan(response);
    setIsTyped(false);
    if (!isDirect) return;
    if (response.plan?.again.some(({ succeeded }) => succeeded) ?? true) dialog.current?.showModal();
    else await restart(options);
  };
  useEffect(() => {
    if (!isDirect) dialog.current?.showModal();
    showPlan({ fromCommand }).catch(refused);
  }, []);

  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    try {
      const options = optionsOf(asked, fieldOf(event, "edited"));
      setProblem(undefined);
      (isTyped ? showPlan(options) : restart(options, fieldOf(event, REASON_FIELD))).catch(refused);
    } catch (error) {
      setProblem(errorText(error));
    }
  };

  return (
    <dialog ref={dialog} aria-labelledby="run-again" onClose={onClose}>
      <form class="run-again" onSubmit={submit}>
        <h2 id="run-again">{title}</h2>
        <p>
          A restart creates a new invocation on the latest deployment. The original invocation is not changed.
        </p>
        {plan?.reason !== undefined && <p>{sentenceFrom(shownLine(plan.reason))}</p>}
        {result !== undefined && <Edited what="Result" before={result} />}
        {input !== undefined && <Edited what="Input" before={input} onInput={() => setIsTyped(true)} />}
        <Plan plan={plan?.plan} />
        <ReasonField />
        <Problem text={problem} />
        <div class="actions">
          <button class="main">{isTyped ? "Preview" : "Restart"}</button>
          <button type="button" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** Builds the restart options. Throws if the entered text is invalid. */
function optionsOf({ fromCommand, result, input }: Restart, typed: string): RestartOptions {
  if (result !== undefined && typeof fromCommand === "number")
    return { result: { command: fromCommand, value: typedJson(typed) } };
  return input === undefined || input === typed ? { fromCommand } : { fromCommand, input: typedJson(typed) };
}

function sentenceFrom(reason: string): string {
  return `${capitalized(reason)}.`;
}

type EditedProps = { readonly what: string; readonly before: string; readonly onInput?: () => void };

function Edited({ what, before, onInput }: EditedProps): JSX.Element {
  return (
    <label>
      {what} <span>as JSON</span>
      <textarea name="edited" rows={6} spellcheck={false} defaultValue={before} onInput={onInput} />
    </label>
  );
}

function Plan({ plan }: { readonly plan: RestartPlan | undefined }): JSX.Element | null {
  if (plan === undefined) return null;
  return (
    <>
      {plan.changes !== undefined && <h3>Changes</h3>}
      <ul>
        {plan.changes?.map(({ path, before = "(none)", after = "(none)" }) => (
          <li key={path}>
            <bdi>{shownLine(`${path}: ${before} → ${after}`)}</bdi>
          </li>
        ))}
      </ul>
      <Steps title="Steps to keep" steps={plan.kept} count={plan.keptCount} />
      <Steps title="Steps to repeat" steps={plan.again} count={plan.againCount} />
    </>
  );
}

const SHOWN_MAX = 8;

type StepsProps = { readonly title: string; readonly steps: readonly RestartStep[]; readonly count: number };

function Steps({ title, steps, count }: StepsProps): JSX.Element | null {
  if (count === 0) return null;
  const shown = steps.slice(0, SHOWN_MAX);
  return (
    <>
      <h3>
        {title} <span>{shownCount(count)}</span>
      </h3>
      <ul>
        {shown.map(({ commandIndex, type, name, detail, succeeded, sameKey, undo }) => (
          <li key={commandIndex}>
            {!succeeded && <span>did not succeed: </span>}
            <bdi>{shownLine(name ?? detail ?? type)}</bdi>
            {sameKey === true && <span>, with the same idempotency key</span>}
            {undo !== undefined && (
              <span>{undo === "failed" ? " (its undo may not have taken effect)" : " (was undone)"}</span>
            )}
          </li>
        ))}
        {count > shown.length && <li>and {shownCount(count - shown.length)} more</li>}
      </ul>
    </>
  );
}
