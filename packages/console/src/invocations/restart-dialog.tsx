/**
 * Restarts a completed invocation from its failed step, from the beginning, or from a chosen step, optionally with a
 * different input or step result. Shows the plan and asks for confirmation first.
 */
import type {
  InvocationActionResponse,
  InvocationDetail,
  RestartChoices,
  RestartPlan,
  RestartQuestion,
  RestartStep,
} from "@holdfast/client";
import {
  capitalize,
  groupRestartQuestions,
  readRestartQuestions,
  escapeLine,
  type InvocationActionRequest,
} from "@holdfast/protocol";
import {
  Dialog,
  DismissButton,
  formValue,
  Form,
  navigate,
  REASON_KEY,
  ReasonField,
  formatCount,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { parseJsonInput } from "../components/format-value.ts";
import {
  RestartQuestions,
  RerunStepToggle,
  type RestartChoiceProps,
} from "../components/restart-choices.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { useSession, withAuditReason } from "../session/session.ts";

export type RestartDialogInput = {
  readonly title: string;
  readonly fromCommand: number | "failed";
  /** The result of the command `fromCommand` as JSON, for the operator to edit. */
  readonly result?: string;
  /** The input as JSON, for the operator to edit. */
  readonly input?: string;
  readonly choices?: RestartChoices;
};

type RestartOptions = Pick<InvocationActionRequest, "fromCommand" | "result" | "input">;

type RestartDialogProps = {
  readonly detail: InvocationDetail;
  readonly requested: RestartDialogInput;
  readonly onClose: () => void;
};

export function RestartDialog({ detail, requested, onClose }: RestartDialogProps): JSX.Element {
  const { id, key } = detail;
  const { admin } = useSession();
  const [plan, setPlan] = useState<InvocationActionResponse>();
  const { isBusy, problem, perform, submitting } = useAsyncAction();
  const { title, fromCommand, result, input } = requested;
  const isFromFailure = fromCommand === "failed";
  const [choices, setChoices] = useState(requested.choices ?? {});
  const [questions, setQuestions] = useState<readonly RestartQuestion[]>([]);
  // The input and the choices determine which steps are kept, so after a change the new plan is previewed before the restart.
  const [edits, setEdits] = useState(0);
  const [previewedEdits, setPreviewedEdits] = useState(0);
  const needsPreview = edits > previewedEdits || questions.length > 0;
  const onEdit = (): void => setEdits(edits + 1);
  const onChange = (changed: RestartChoices): void => {
    setChoices(changed);
    onEdit();
  };
  const choice: RestartChoiceProps = { choices, onChange };

  const restart = async (options: RestartOptions, dryRun: boolean, reason = ""): Promise<void> => {
    try {
      const request = { ...options, ...choices, dryRun };
      const response = await withAuditReason(admin, reason).invocations.restart(id, request);
      if (dryRun) {
        setPlan(response);
        setQuestions([]);
        return setPreviewedEdits(edits);
      }
      onClose();
      navigate(["invocations", response.newInvocationId ?? id]);
    } catch (error) {
      // A confirmed restart can also have questions, if state has changed since the preview.
      const open = readRestartQuestions(error);
      if (open.length === 0) throw error;
      setPlan(undefined);
      setQuestions(groupRestartQuestions(open));
    }
  };
  useLayoutEffect(() => void perform(() => restart({ fromCommand }, true)), []);

  const submit = submitting((event) => {
    const options = restartOptions(requested, formValue(event, "edited"));
    return restart(options, needsPreview, formValue(event, REASON_KEY));
  });

  return (
    <Dialog isFinal aria-labelledby="run-again" onClose={onClose}>
      <Form class="run-again" onSubmit={submit}>
        <h2 id="run-again">{title}</h2>
        <InvocationSubject of={detail} />
        <Consequences {...detail} />
        {plan?.reason !== undefined && <p>{capitalize(escapeLine(plan.reason))}.</p>}
        {result !== undefined && <ValueEditor what="Result" before={result} />}
        {input !== undefined && <ValueEditor what="Input" before={input} onInput={onEdit} />}
        <RestartQuestions questions={questions} canReread={isFromFailure && key !== undefined} {...choice} />
        <Plan plan={plan?.plan} choice={isFromFailure ? choice : undefined} />
        <ReasonField />
        <ErrorAlert text={problem} />
        <div class="actions">
          <button class="main" disabled={isBusy}>
            {needsPreview ? "Preview" : "Restart"}
          </button>
          <DismissButton>Cancel</DismissButton>
        </div>
      </Form>
    </Dialog>
  );
}

function Consequences({ endedBy, cancelRequested }: InvocationDetail): JSX.Element {
  return (
    <>
      {(endedBy !== undefined || cancelRequested === true) && (
        <p class="notice retry">
          This invocation was {endedBy === "kill" ? "killed" : "cancelled"}. A restart performs the work that
          was stopped.
        </p>
      )}
      <p>
        A restart creates a new invocation on the latest deployment. The original invocation is not changed.
      </p>
    </>
  );
}

/** Builds the restart options. Throws if the entered text is invalid. */
function restartOptions({ fromCommand, result, input }: RestartDialogInput, typed: string): RestartOptions {
  if (result !== undefined && typeof fromCommand === "number")
    return { result: { command: fromCommand, value: parseJsonInput(typed) } };
  return input === undefined || input === typed
    ? { fromCommand }
    : { fromCommand, input: parseJsonInput(typed) };
}

type ValueEditorProps = { readonly what: string; readonly before: string; readonly onInput?: () => void };

function ValueEditor({ what, before, onInput }: ValueEditorProps): JSX.Element {
  return (
    <label>
      {what} <span>as JSON</span>
      <textarea name="edited" autofocus rows={6} spellcheck={false} defaultValue={before} onInput={onInput} />
    </label>
  );
}

/** Without `choice`, the plan cannot be changed. */
type PlanProps = { readonly plan: RestartPlan | undefined; readonly choice: RestartChoiceProps | undefined };

function Plan({ plan, choice }: PlanProps): JSX.Element | null {
  if (plan === undefined) return null;
  return (
    <>
      {plan.changes !== undefined && <h3>Changes</h3>}
      <ul>
        {plan.changes?.map(({ path, before = "(none)", after = "(none)" }) => (
          <li key={path}>
            <bdi>{escapeLine(`${path}: ${before} → ${after}`)}</bdi>
          </li>
        ))}
      </ul>
      <Steps title="Steps to keep" steps={plan.kept} count={plan.keptCount} isKept choice={choice} />
      <Steps
        title="Steps to repeat"
        steps={plan.again}
        count={plan.againCount}
        isKept={false}
        choice={choice}
      />
    </>
  );
}

const SHOWN_MAX = 8;

type StepsProps = Pick<PlanProps, "choice"> & {
  readonly isKept: boolean;
  readonly title: string;
  readonly steps: readonly RestartStep[];
  readonly count: number;
};

function Steps({ title, steps, count, isKept, choice }: StepsProps): JSX.Element | null {
  const [showsAll, setShowsAll] = useState(false);
  if (count === 0) return null;
  const visible = showsAll ? steps : steps.slice(0, SHOWN_MAX);
  // A step that the operator has answered a question about is changed through that question.
  const { keep = [], rerun = [] } = choice?.choices ?? {};
  return (
    <>
      <h3>
        {title} <span>{formatCount(count)}</span>
      </h3>
      <ul>
        {visible.map(({ commandIndex, type, name, detail, choiceName, succeeded, sameKey, undo }) => (
          <li key={commandIndex}>
            {choice && choiceName !== undefined && ![...keep, ...rerun].includes(choiceName) && (
              <RerunStepToggle
                step={commandIndex}
                name={choiceName}
                offered={{ rerun: isKept, keep: !isKept && !succeeded }}
                {...choice}
              />
            )}
            {!succeeded && <span>did not succeed: </span>}
            <bdi>{escapeLine(name ?? detail ?? type)}</bdi>
            {sameKey === true && <span>, with the same idempotency key</span>}
            {undo !== undefined && (
              <span>{undo === "failed" ? " (its undo may not have taken effect)" : " (was undone)"}</span>
            )}
          </li>
        ))}
        {count > visible.length && <li>and {formatCount(count - visible.length)} more</li>}
      </ul>
      {steps.length > visible.length && (
        <button type="button" onClick={() => setShowsAll(true)}>
          Show more
        </button>
      )}
    </>
  );
}
