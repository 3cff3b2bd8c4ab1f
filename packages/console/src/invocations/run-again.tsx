/**
 * Restarts a completed invocation from its failed step, from the beginning, or from a chosen step, optionally with a
 * different input or step result. Shows the plan and asks for confirmation first.
 */
import type { InvocationActionResponse, InvocationDetail, RestartPlan, RestartStep } from "@holdfast/client";
import { capitalized, type InvocationActionRequest } from "@holdfast/protocol";
import { shownLine } from "@holdfast/protocol";
import {
  Dialog,
  DismissButton,
  fieldOf,
  Form,
  goTo,
  REASON_FIELD,
  ReasonField,
  shownCount,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

import { typedJson } from "../forms/typed-json.ts";
import { useSession, withReason } from "../frame/session.ts";
import { Problem, useWork } from "../parts/use-work.tsx";

export type Restart = {
  /** The question shown as the dialog's title. */
  readonly title: string;
  readonly fromCommand: number | "failed";
  /** The result of the command `fromCommand` as JSON, for the operator to edit. */
  readonly result?: string;
  /** The input as JSON, for the operator to edit. */
  readonly input?: string;
};

type RestartOptions = Pick<InvocationActionRequest, "fromCommand" | "result" | "input">;

type RunAgainProps = {
  readonly detail: InvocationDetail;
  readonly asked: Restart;
  readonly onClose: () => void;
};

export function RunAgain({
  detail: { id, endedBy, cancelRequested },
  asked,
  onClose,
}: RunAgainProps): JSX.Element {
  const { admin } = useSession();
  const [plan, setPlan] = useState<InvocationActionResponse>();
  const { isBusy, problem, perform, submitting } = useWork();
  // The input determines which steps are kept, so after an edit the new plan is previewed before the restart.
  const [edits, setEdits] = useState(0);
  const [previewedEdits, setPreviewedEdits] = useState(0);
  const isTyped = edits > previewedEdits;
  const { title, fromCommand, result, input } = asked;

  const restart = async (options: RestartOptions, reason = ""): Promise<void> => {
    const { newInvocationId = id } = await withReason(admin, reason).invocations.restart(id, options);
    onClose();
    goTo(["invocations", newInvocationId]);
  };
  const showPlan = async (options: RestartOptions): Promise<void> => {
    setPlan(await admin.invocations.restart(id, { ...options, dryRun: true }));
    setPreviewedEdits(edits);
  };
  useLayoutEffect(() => void perform(() => showPlan({ fromCommand })), []);

  const submit = submitting(async (event) => {
    const options = optionsOf(asked, fieldOf(event, "edited"));
    await (isTyped ? showPlan(options) : restart(options, fieldOf(event, REASON_FIELD)));
  });

  return (
    <Dialog isFinal aria-labelledby="run-again" onClose={onClose}>
      <Form class="run-again" onSubmit={submit}>
        <h2 id="run-again">{title}</h2>
        {(endedBy !== undefined || cancelRequested === true) && (
          <p class="notice retry">
            This invocation was {endedBy === "kill" ? "killed" : "cancelled"}. A restart performs the work
            that was stopped.
          </p>
        )}
        <p>
          A restart creates a new invocation on the latest deployment. The original invocation is not changed.
        </p>
        {plan?.reason !== undefined && <p>{sentenceFrom(shownLine(plan.reason))}</p>}
        {result !== undefined && <Edited what="Result" before={result} />}
        {input !== undefined && <Edited what="Input" before={input} onInput={() => setEdits(edits + 1)} />}
        <Plan plan={plan?.plan} />
        <ReasonField />
        <Problem text={problem} />
        <div class="actions">
          <button class="main" disabled={isBusy}>
            {isTyped ? "Preview" : "Restart"}
          </button>
          <DismissButton>Cancel</DismissButton>
        </div>
      </Form>
    </Dialog>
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
      <textarea name="edited" autofocus rows={6} spellcheck={false} defaultValue={before} onInput={onInput} />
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
