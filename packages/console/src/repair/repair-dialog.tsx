/** Shows the plan of a repair, asks its questions, and applies it. The server continues the repair if the dialog is closed. */
import type { BulkProgress, RepairReport, RepairSelection, RestartTable } from "@holdfast/client";
import { countNoun, repairArguments, restartTableOf, selectionOfPlan } from "@holdfast/protocol";
import {
  CopyableCommand,
  Dialog,
  DismissButton,
  Form,
  formatCount,
  formValue,
  hrefTo,
  REASON_KEY,
  ReasonField,
  SafeText,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { bulkRestartWarningText, repairResultText } from "../components/bulk-job-labels.ts";
import { RepairSubject } from "../components/dialog-subjects.tsx";
import { holdfastCommand } from "../components/page-layout.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { RestartPlanTable } from "../restart/plan-table.tsx";
import { useSession, withAuditReason } from "../session/session.ts";
import { RepairPeriodForm, resolvePeriod, type RepairPeriod } from "./repair-period.tsx";
import { RepairOmissions, RepairQuestions, RepairRemainder, RepairWorkList } from "./repair-report.tsx";
import { useRepairPlan } from "./use-repair-plan.ts";

export type RepairTarget = {
  readonly selection: RepairSelection;
  /** If set, the operator can change this period, which narrows `selection`. */
  readonly period?: RepairPeriod;
  /** Called when the repair has ended. */
  readonly onDone: () => void;
};

export function RepairDialog(props: RepairTarget & { readonly onClose: () => void }): JSX.Element {
  const { period, onDone, onClose } = props;
  const { admin } = useSession();
  const [times, setTimes] = useState(() => (period === undefined ? {} : resolvePeriod(period)));
  const [isTyped, setIsTyped] = useState(false);
  // Each round starts with a new plan and without answers.
  const [round, setRound] = useState(0);
  const [job, setJob] = useState<BulkProgress>();
  const { isBusy, problem, setProblem, perform } = useAsyncAction();
  const selection = { ...props.selection, ...times };

  const planAgain = (): void => {
    setJob(undefined);
    setProblem(undefined);
    setRound(round + 1);
  };
  const changePeriod = (changed: RepairSelection): void => {
    setTimes(changed);
    setIsTyped(false);
    planAgain();
  };
  const apply = (plan: string, reason: string): void =>
    void perform(async () => {
      const started = await withAuditReason(admin, reason).invocations.repair({ plan });
      for await (const progress of admin.invocations.followBulk(started)) setJob(progress);
    }).then(onDone);

  return (
    <Dialog isFinal class="restart-dialog repair-dialog" aria-labelledby="repair-title" onClose={onClose}>
      <h2 id="repair-title">Repair</h2>
      <RepairSubject selection={selection} />
      {period !== undefined && (
        <div hidden={isBusy || job !== undefined}>
          <RepairPeriodForm initial={period} onInput={() => setIsTyped(true)} onChange={changePeriod} />
        </div>
      )}
      {job !== undefined && <Progress job={job} problem={problem} onPlanAgain={planAgain} />}
      {job === undefined && times !== undefined && (
        <Plan
          key={round}
          selection={selection}
          isDisabled={isBusy || isTyped}
          problem={problem}
          onConfirm={apply}
          onPlanAgain={planAgain}
        />
      )}
    </Dialog>
  );
}

type StageProps = { readonly problem: string | undefined; readonly onPlanAgain: () => void };

type PlanProps = StageProps & {
  readonly selection: RepairSelection;
  readonly isDisabled: boolean;
  readonly onConfirm: (plan: string, reason: string) => void;
};

function Plan({ selection, isDisabled, onConfirm, onPlanAgain, ...props }: PlanProps): JSX.Element {
  const { plan, problem, isPending, answers, answer } = useRepairPlan(selection);
  const report = plan?.repair;
  const count = report === undefined ? 0 : report.resumed + report.restarted;
  const error = props.problem ?? problem;
  const answered =
    report !== undefined && Object.keys(answers).length > 0 ? selectionOfPlan(report) : selection;
  return (
    <Form onSubmit={(event) => plan && onConfirm(plan.id, formValue(event, REASON_KEY))}>
      <p role="status">{report !== undefined && planText(report)}</p>
      {plan !== undefined && report !== undefined && (
        <>
          <RepairWorkList work={report.work} />
          <RepairQuestions questions={report.questions} answers={answers} onAnswer={answer} />
          {report.restarted > 0 && (
            <RestartPlanTable
              table={withoutControls(restartTableOf(plan))}
              choices={{}}
              onChange={() => {}}
            />
          )}
          <RepairOmissions omitted={report.omitted} />
        </>
      )}
      <h3>Equivalent command</h3>
      <CopyableCommand command={holdfastCommand(repairArguments(answered, answers))} />
      <ReasonField />
      <div class="actions">
        <ErrorAlert text={error} />
        <button class="main" disabled={isDisabled || isPending || problem !== undefined || count === 0}>
          {count === 0 ? "Repair" : `Repair ${formatCount(count)}`}
        </button>
        {error !== undefined && (
          <button type="button" onClick={onPlanAgain}>
            Plan again
          </button>
        )}
        <DismissButton>Cancel</DismissButton>
        <span class="restart-status" role="status">
          {isPending && "Planning…"}
        </span>
      </div>
    </Form>
  );
}

function planText({ resumed, restarted, undecided, restarts }: RepairReport): string {
  const work = [
    resumed > 0 && `resumes ${countNoun(resumed, "invocation")}`,
    restarted > 0 && `restarts ${countNoun(restarted, "invocation")} from the failed step`,
  ].filter(Boolean);
  return [
    work.length > 0 ? `This repair ${work.join(" and ")}.` : undecided === 0 && "There is nothing to repair.",
    undecided > 0 && `Answer the questions to include ${countNoun(undecided, "invocation")}.`,
    restarts.inFlight + restarts.succeeded > 0 &&
      `Earlier restarts: ${formatCount(restarts.succeeded)} succeeded, ${formatCount(restarts.inFlight)} in flight.`,
  ]
    .filter(Boolean)
    .join(" ");
}

/** A repair takes its answers from its own questions, so its table only informs. */
function withoutControls(table: RestartTable | undefined): RestartTable | undefined {
  const rows = table?.rows.map((row) => ({ ...row, questions: [], changes: [] })) ?? [];
  return table && { ...table, rows, readsState: false };
}

function Progress({ job, problem, onPlanAgain }: StageProps & { readonly job: BulkProgress }): JSX.Element {
  const { admin } = useSession();
  const stopping = useAsyncAction();
  const stop = (): void => void stopping.perform(async () => void (await admin.invocations.stopBulk(job.id)));
  const { id, matched, done, failedCount, leftOutCount, finished, stopped, repair, restarted = [] } = job;
  const [restart] = restarted.length === 1 ? restarted : [];
  return (
    <>
      {!finished && problem === undefined && (
        <p>
          <progress
            max={Math.max(1, matched)}
            value={done + failedCount + leftOutCount}
            aria-label="Repair"
          />{" "}
          {formatCount(done)} of {formatCount(matched)}. The repair continues if you close this dialog.
        </p>
      )}
      <p role="status">
        {finished && repair !== undefined && `${repairResultText(repair)}. `}
        {stopped !== undefined && <SafeText>{`Ended early: ${stopped}. `}</SafeText>}
        {bulkRestartWarningText(job)}
      </p>
      {finished && repair !== undefined && <RepairRemainder report={repair} />}
      <ErrorAlert text={problem ?? stopping.problem} />
      <div class="actions">
        {!finished && <button onClick={stop}>Stop</button>}
        {finished && (stopped !== undefined || repair?.outcome !== "complete") && (
          <button onClick={onPlanAgain}>Plan again</button>
        )}
        {restart !== undefined && (
          <a class="button" href={hrefTo(["invocations", restart.newInvocationId])}>
            View restart
          </a>
        )}
        <a class="button" href={hrefTo(["jobs", id])}>
          View job
        </a>
        <DismissButton>Close</DismissButton>
      </div>
    </>
  );
}
