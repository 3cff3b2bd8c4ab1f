/**
 * Runs a bulk action: the server counts the matches, the operator confirms, and the page shows the progress. The server
 * continues the action even if the page is closed.
 */
import type { BulkProgress, BulkRequest, InvocationFilter } from "@holdfast/client";
import { countNoun, parseDuration } from "@holdfast/protocol";
import {
  Dialog,
  DismissButton,
  errorText,
  formValue,
  Form,
  formatCount,
  hrefTo,
  REASON_KEY,
  ReasonField,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { type BulkActionSpec, limitToDryRunMatches, toBulkRequest } from "../components/bulk-actions.ts";
import { bulkRestartWarningText } from "../components/bulk-job-labels.ts";
import { DeploymentField, withDeployment } from "../components/deployment-field.tsx";
import { FilterSubject } from "../components/dialog-subjects.tsx";
import { BulkRejectionList } from "../components/inline-labels.tsx";
import { ErrorAlert, useAsyncAction } from "../components/use-async-action.tsx";
import { BulkRestartDialog } from "../restart/bulk-dialog.tsx";
import { useHasMinRole, useSession, withAuditReason } from "../session/session.ts";

const REJECTIONS_SHOWN = 10;

type Job = {
  readonly offer: BulkActionSpec;
  readonly request: BulkRequest;
  /** The result of the dry run, until the operator confirms or cancels. */
  readonly plan?: BulkProgress;
  readonly progress?: BulkProgress;
  readonly problem?: string;
};

type ProgressListener = (progress: BulkProgress) => void;

export type BulkActionState = {
  /** Starts an action. If `confirms` is true, first shows the count and waits for confirmation. */
  readonly begin: (offer: BulkActionSpec, filter: InvocationFilter, confirms: boolean) => void;
  readonly isBusy: boolean;
  readonly jobId: string | undefined;
  readonly isAllowed: boolean;
  /** The confirmation dialog, the progress and the result. */
  readonly view: JSX.Element;
};

/** `defaultReason` is recorded if the operator enters no reason. */
export function useBulkAction(onDone: () => void, defaultReason = ""): BulkActionState {
  const { admin } = useSession();
  const [job, setJob] = useState<Job>();
  const [isBusy, setIsBusy] = useState(false);
  const [isOpen, setIsOpen] = useState(false);
  const isAllowed = useHasMinRole("operator");
  const follow = async (request: BulkRequest, see: ProgressListener, reason = ""): Promise<void> => {
    try {
      const started = await withAuditReason(admin, reason || defaultReason).invocations.bulk(request);
      for await (const progress of admin.invocations.followBulk(started)) see(progress);
    } catch (error) {
      setJob((last) => last && { ...last, problem: errorText(error) });
    }
  };
  const run = async ({ offer, request: requested, plan }: Job, reason?: string): Promise<void> => {
    const request = { ...requested, filter: limitToDryRunMatches(requested.filter, plan) };
    setIsOpen(false);
    setIsBusy(true);
    await follow(request, (progress) => setJob({ offer, request, progress }), reason);
    setIsBusy(false);
    onDone();
  };
  const ask = (offer: BulkActionSpec, request: BulkRequest): void => {
    setJob({ offer, request });
    // A response may arrive after the operator has closed the dialog or opened another one.
    void follow({ ...request, dryRun: true }, (plan) =>
      setJob((last) => (last?.request === request ? { ...last, plan } : last)),
    );
  };
  const begin: BulkActionState["begin"] = (offer, filter, confirms) => {
    const request = toBulkRequest(offer, filter);
    setJob({ offer, request });
    if (!confirms) return void run({ offer, request });
    setIsOpen(true);
    if (request.action !== "restart") ask(offer, request);
  };
  const chooseDeployment = ({ offer, request }: Job, deployment: string | undefined): void =>
    ask(offer, withDeployment(toBulkRequest(offer, request.filter), deployment));
  const leave = (): void => {
    setIsOpen(false);
    setJob(undefined);
  };
  const { progress, problem } = job ?? {};
  return {
    begin,
    isBusy,
    isAllowed,
    jobId: progress?.id,
    view: (
      <>
        {isOpen && job !== undefined && (
          <ConfirmationDialog
            job={job}
            onYes={run}
            onDeployment={(deployment) => chooseDeployment(job, deployment)}
            onClose={leave}
          />
        )}
        {job !== undefined && progress !== undefined && (
          <Progress offer={job.offer} progress={progress} hasProblem={problem !== undefined} />
        )}
        <p class="problem" role="alert">
          {isOpen ? undefined : problem}
        </p>
      </>
    ),
  };
}

const withDelay = (job: Job, delay: string | undefined): Job =>
  delay === undefined ? job : { ...job, request: { ...job.request, delay } };

type DialogProps = {
  readonly job: Job;
  readonly onYes: (job: Job, reason: string) => Promise<void>;
  readonly onDeployment: (deployment: string | undefined) => void;
  readonly onClose: () => void;
};

function ConfirmationDialog({ job, onYes, onDeployment, onClose }: DialogProps): JSX.Element {
  const { offer } = job;
  return job.request.action === "restart" ? (
    <BulkRestartDialog
      offer={offer}
      request={job.request}
      onConfirm={(request, plan, reason) => void onYes({ offer, request, plan }, reason)}
      onClose={onClose}
    />
  ) : (
    <Dialog isFinal aria-labelledby="bulk-question" onClose={onClose}>
      <Confirmation
        job={job}
        onDeployment={onDeployment}
        onYes={(reason, delay) => void onYes(withDelay(job, delay), reason)}
      />
    </Dialog>
  );
}

type ConfirmationProps = Pick<DialogProps, "job" | "onDeployment"> & {
  /** Called on confirmation. `delay` is the new start delay for invocations that have not started. */
  readonly onYes: (reason: string, delay: string | undefined) => void;
};

function Confirmation({
  job: { offer, request, plan, problem },
  onYes,
  onDeployment,
}: ConfirmationProps): JSX.Element {
  const [delay, setDelay] = useState(request.delay);
  const isNoTime = delay !== undefined && parseDuration(delay) === undefined;
  const count = plan?.finished === true ? plan.done : undefined;
  return (
    <>
      <h2 id="bulk-question">{titleText(offer, count)}</h2>
      <FilterSubject filter={request.filter} />
      {count === undefined && problem === undefined && (
        <p role="status">Counting… {plan !== undefined && plan.matched > 0 && formatCount(plan.matched)}</p>
      )}
      <ErrorAlert text={problem ?? plan?.stopped} />
      {count !== 0 && offer.warning !== undefined && <p>{offer.warning}</p>}
      {count !== 0 && delay !== undefined && <DelayField delay={delay} onChange={setDelay} />}
      {offer.warning !== undefined && (
        <DeploymentField
          action={request.action}
          service={request.filter.service}
          value={request.deployment}
          onChange={onDeployment}
        />
      )}
      {offer.request.action === "move" && <MoveDetails plan={plan} />}
      {plan?.finished === true && <UnchangedList progress={plan} />}
      <Form onSubmit={(event) => onYes(formValue(event, REASON_KEY), delay)}>
        {count !== undefined && count > 0 && <ReasonField />}
        <div class="actions">
          {count !== undefined && count > 0 && (
            <button class={offer.request.action === "kill" ? "main final" : "main"} disabled={isNoTime}>
              {offer.toDo(formatCount(count))}
            </button>
          )}
          <DismissButton>
            {count === 0 ? "Close" : offer.request.action === "cancel" ? "Keep invocations" : "Cancel"}
          </DismissButton>
        </div>
      </Form>
    </>
  );
}

type DelayFieldProps = { readonly delay: string; readonly onChange: (delay: string) => void };

function DelayField({ delay, onChange }: DelayFieldProps): JSX.Element {
  return (
    <label>
      Start in{" "}
      <input
        value={delay}
        aria-invalid={parseDuration(delay) === undefined}
        placeholder="10m, 2h or 3d"
        onInput={({ currentTarget }) => onChange(currentTarget.value)}
      />
    </label>
  );
}

/** Shows where the invocations would move, and how many of them were not fully checked. */
function MoveDetails({ plan }: { readonly plan: BulkProgress | undefined }): JSX.Element | null {
  if (plan?.reasons === undefined) return null;
  return (
    <ul class="lines">
      {plan.reasons.map(({ reason, count }) => (
        <li key={reason}>{`${formatCount(count)} would be ${reason}`}</li>
      ))}
    </ul>
  );
}

function titleText({ toDo }: BulkActionSpec, count: number | undefined): string {
  if (count === 0) return "This action does not apply to any of these invocations";
  if (count === undefined) return `${toDo("these invocations")}?`;
  return `${toDo(countNoun(count, "invocation"))}?`;
}

type ProgressProps = {
  readonly offer: BulkActionSpec;
  readonly progress: BulkProgress;
  readonly hasProblem: boolean;
};

function Progress({ offer, progress, hasProblem }: ProgressProps): JSX.Element {
  const { admin } = useSession();
  const { problem, perform } = useAsyncAction();
  const onStop = (): void => void perform(async () => void (await admin.invocations.stopBulk(progress.id)));
  const { matched, done, failedCount, leftOutCount, finished, stopped } = progress;
  return (
    <div class="bulk-progress">
      {!finished && !hasProblem && (
        <p>
          <progress
            max={Math.max(1, matched)}
            value={done + failedCount + leftOutCount}
            aria-label={offer.name}
          />{" "}
          {formatCount(done)} of {formatCount(matched)} <button onClick={onStop}>Stop</button>
        </p>
      )}
      {!finished && problem !== undefined && <ErrorAlert text={problem} />}
      <p role="status">
        {finished && `${formatCount(done)} ${offer.done}. `}
        {stopped !== undefined && `Ended early: ${stopped}. `}
        {bulkRestartWarningText(progress)}
        <a href={hrefTo(["jobs", progress.id])}>View job</a>
      </p>
      {finished && <UnchangedList progress={progress} />}
    </div>
  );
}

function UnchangedList({ progress }: { readonly progress: BulkProgress }): JSX.Element | null {
  const { dryRun, failedCount, failed, leftOutCount, leftOut } = progress;
  if (failedCount + leftOutCount === 0) return null;
  const items = [...failed, ...leftOut.map(({ id, reason }) => ({ id, message: reason }))];
  return (
    <details>
      <summary>
        {formatCount(failedCount + leftOutCount)} {dryRun ? "would not be changed" : "not changed"}
      </summary>
      <BulkRejectionList items={items.slice(0, REJECTIONS_SHOWN)} />
    </details>
  );
}
