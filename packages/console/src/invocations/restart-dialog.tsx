/**
 * Restarts a completed invocation from its failed step, from the beginning, or from a chosen step, optionally with a
 * different input or step result. Shows the plan and asks for confirmation first.
 */
import type {
  InvocationDetail,
  RestartChoices,
  RestartPlan,
  RestartRow,
  RestartTable,
} from "@holdfast/client";
import {
  readRestartTable,
  restartRowCount,
  type InvocationActionRequest,
  type InvocationEnding,
} from "@holdfast/protocol";
import {
  Dialog,
  DismissButton,
  formValue,
  Form,
  navigate,
  REASON_KEY,
  ReasonField,
  SafeText,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import { DeploymentField, withDeployment } from "../components/deployment-field.tsx";
import { InvocationSubject } from "../components/dialog-subjects.tsx";
import { parseJsonInput } from "../components/format-value.ts";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { RestartPlanStatus, RestartPlanTable } from "../restart/plan-table.tsx";
import { restartErrorText } from "../restart/restart-text.ts";
import { useDryRun } from "../restart/use-dry-run.ts";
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

type Preview = Pick<RestartPlan, "table" | "changes"> & {
  readonly needsChoice?: true;
  readonly isRestarted?: true;
};

/** Holds the operator's choices, and previews the restart whenever they change. */
function usePlan(id: string, { fromCommand, choices: initial = {} }: RestartDialogInput) {
  const { admin } = useSession();
  const [choices, setChoices] = useState(initial);
  const [deployment, setDeployment] = useState<string>();
  const [options, setOptions] = useState<RestartOptions>({ fromCommand });
  const request = useMemo(
    () => withDeployment({ ...options, ...choices, dryRun: true }, deployment),
    [options, choices, deployment],
  );
  const dryRun = useDryRun(request, () =>
    admin.invocations
      .restart(id, request)
      .then(({ plan }): Preview => plan ?? { isRestarted: true }, previewOfRejection),
  );
  const chooseDeployment = (chosen: string | undefined): void => {
    // Another deployment can have other questions, and the server rejects a choice without a row.
    setChoices(initial);
    setDeployment(chosen);
  };
  return { choices, setChoices, deployment, chooseDeployment, setOptions, dryRun };
}

export function RestartDialog({ detail, requested, onClose }: RestartDialogProps): JSX.Element {
  const { admin } = useSession();
  const { isBusy, problem, setProblem, submitting } = useAsyncAction();
  const { title, result, input } = requested;
  const { choices, setChoices, deployment, chooseDeployment, setOptions, dryRun } = usePlan(
    detail.id,
    requested,
  );
  // The input determines which steps are kept, so an edit is previewed before the restart.
  const [isTyped, setIsTyped] = useState(false);
  const { table, changes, needsChoice, isRestarted } = dryRun.result ?? {};

  const submit = submitting(async (event) => {
    const entered = restartOptions(requested, formValue(event, "edited"));
    setIsTyped(false);
    if (isTyped) return setOptions(entered);
    try {
      const { invocations } = withAuditReason(admin, formValue(event, REASON_KEY));
      const { newInvocationId = detail.id } = await invocations.restart(
        detail.id,
        withDeployment({ ...entered, ...choices }, deployment),
      );
      onClose();
      navigate(["invocations", newInvocationId]);
    } catch (error) {
      // A confirmed restart can have new questions, if state has changed since the preview.
      if (readRestartTable(error) === undefined) setProblem(restartErrorText(error));
      else setOptions(entered);
    }
  });

  return (
    <Dialog isFinal class="restart-dialog" aria-labelledby="restart-title" onClose={onClose}>
      <Form onSubmit={submit}>
        <h2 id="restart-title">{title}</h2>
        <InvocationSubject of={detail} />
        <Consequences {...detail} />
        {isRestarted && <p>The invocation was already restarted.</p>}
        {result !== undefined && <ValueEditor what="Result" before={result} />}
        {input !== undefined && <ValueEditor what="Input" before={input} onInput={() => setIsTyped(true)} />}
        <InputChanges changes={changes} />
        <DeploymentField
          action="restart"
          service={detail.service}
          value={deployment}
          onChange={chooseDeployment}
        />
        <RestartPlanTable
          table={table && withEditedResult(table, requested)}
          isOutdated={dryRun.problem !== undefined}
          choices={choices}
          onChange={setChoices}
        />
        <ReasonField />
        <ErrorAlert text={problem ?? dryRun.problem} />
        <div class="actions">
          <button class="main" disabled={isBusy || (!isTyped && (dryRun.isPending || needsChoice === true))}>
            {isTyped ? "Preview" : "Restart"}
          </button>
          <DismissButton>Cancel</DismissButton>
          <RestartPlanStatus table={table} isPending={dryRun.isPending} />
        </div>
      </Form>
    </Dialog>
  );
}

/** Rethrows any error other than open questions. */
function previewOfRejection(error: unknown): Preview {
  const table = readRestartTable(error);
  if (table === undefined) throw error;
  return { table, needsChoice: true };
}

/** The dry run precedes the edit of a result, so it shows that step as kept. */
function withEditedResult(table: RestartTable, { result, fromCommand }: RestartDialogInput): RestartTable {
  const isEdited = (row: RestartRow): boolean =>
    result !== undefined && row.depth === 0 && row.position === fromCommand && restartRowCount(row) === 1;
  return {
    ...table,
    rows: table.rows.map((row) => (isEdited(row) ? { ...row, actions: { replace: 1 } } : row)),
  };
}

const ENDING_WARNINGS: Readonly<Partial<Record<InvocationEnding, string>>> = {
  cancelled: "This invocation was cancelled. A restart performs the work that was stopped.",
  killed: "This invocation was killed. A restart performs the work that was stopped.",
  replaced:
    "This invocation was replaced by a newer call. A restart may repeat or overwrite that call's work.",
  dropped:
    "This invocation was dropped, because another call of its group was in flight. A restart may repeat that call's work.",
};

function Consequences({ ending, cancelRequested }: InvocationDetail): JSX.Element {
  const warning =
    (ending && ENDING_WARNINGS[ending]) ?? (cancelRequested === true ? ENDING_WARNINGS.cancelled : undefined);
  return (
    <>
      {warning !== undefined && <p class="notice retry">{warning}</p>}
      <p>A restart creates a new invocation. The original invocation is not changed.</p>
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

function InputChanges({ changes }: { readonly changes: RestartPlan["changes"] }): JSX.Element | null {
  if (changes === undefined) return null;
  return (
    <>
      <h3>Changes</h3>
      <ul>
        {changes.map(({ path, before = "(none)", after = "(none)" }) => (
          <li key={path}>
            <SafeText>{`${path}: ${before} → ${after}`}</SafeText>
          </li>
        ))}
      </ul>
    </>
  );
}
