/**
 * Retries failed invocations in bulk. Shows the count in a confirmation dialog first, and afterwards reports the invocations
 * that were not retried.
 */
import type { AdminClient, BulkProgress } from "@holdfast/client";
import { countNoun, bulkRetryRequests, type BulkRequest, type InvocationFilter } from "@holdfast/protocol";
import { Dialog, errorText, Form, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import { limitToDryRunMatches } from "../components/bulk-actions.ts";
import { bulkRestartWarningText } from "../components/bulk-job-labels.ts";
import { FilterSubject } from "../components/dialog-subjects.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { BulkConfirmationButtons, useBulkDryRun } from "../restart/bulk-confirmation.tsx";
import { BulkRestartPlan, type BulkRestartChoices } from "../restart/bulk-plan.tsx";
import { restartSentence } from "../restart/restart-text.ts";
import { useHasMinRole, useSession } from "../session/session.ts";

const POLL_MS = 300;

type BulkRetryProps = {
  readonly filter: InvocationFilter;
  /** The number of invocations to retry. At 0, the button is hidden but the status message stays. */
  readonly count: number;
  readonly onDone: () => void;
};

export function BulkRetryButton({ filter, count, onDone }: BulkRetryProps): JSX.Element {
  const { admin } = useSession();
  const mayAct = useHasMinRole("operator");
  const [isOpen, setIsOpen] = useState(false);
  const [message, setMessage] = useState("");
  const [isBusy, setIsBusy] = useState(false);

  const perform: RetryDialogProps["onConfirm"] = async (requests, total) => {
    setIsOpen(false);
    setIsBusy(true);
    try {
      const onProgress = (done: number): void => setMessage(`${formatCount(done)} of ${formatCount(total)}…`);
      setMessage(outcomeText(await runEach(admin, requests, onProgress)));
    } catch (error) {
      setMessage(errorText(error));
    } finally {
      setIsBusy(false);
      onDone();
    }
  };

  return (
    <div class="again">
      {count > 0 && mayAct && (
        <button disabled={isBusy} onClick={() => setIsOpen(true)}>
          {count === 1 ? "Retry…" : `Retry all ${formatCount(count)}…`}
        </button>
      )}
      <span role="status">{message}</span>
      {isOpen && <RetryDialog filter={filter} onConfirm={perform} onClose={() => setIsOpen(false)} />}
    </div>
  );
}

type RetryDialogProps = {
  readonly filter: InvocationFilter;
  readonly onConfirm: (requests: readonly BulkRequest[], total: number) => Promise<void>;
  readonly onClose: () => void;
};

function RetryDialog({ filter, onConfirm, onClose }: RetryDialogProps): JSX.Element {
  const [choices, setChoices] = useState<BulkRestartChoices>({});
  const dryRun = useBulkDryRun(useMemo(() => bulkRetryRequests(filter, choices), [choices]));
  const { plans, ready, total, problem } = dryRun;
  const [restart, resume] = plans;
  const resumes = resume?.done ?? 0;
  const confirm = (): void =>
    void onConfirm(bulkRetryRequests(limitToDryRunMatches(filter, restart), choices), ready);
  return (
    <Dialog isFinal class="restart-dialog" onClose={onClose} aria-label="Retry failed invocations">
      <Form onSubmit={confirm}>
        <h2>{restart === undefined ? "Retry these invocations?" : confirmationText(total)}</h2>
        <FilterSubject filter={filter} />
        {resumes > 0 && <p>{countNoun(resumes, "retrying or paused invocation")} will resume immediately.</p>}
        {resumes > 0 && <p>Steps without a stored result run again, even if they have taken effect.</p>}
        {resume?.failed[0] !== undefined && (
          <p>
            {countNoun(resume.failedCount, "invocation")} cannot be resumed: {resume.failed[0].message}
          </p>
        )}
        {total > resumes && (
          <p>{countNoun(total - resumes, "failed invocation")} will restart from the failed step.</p>
        )}
        {restart !== undefined && <BulkRestartPlan plan={restart} choices={choices} onChange={setChoices} />}
        <ErrorAlert text={problem} />
        <BulkConfirmationButtons
          dryRun={dryRun}
          label={(count) => (count === undefined ? "Retry" : `Retry ${count}`)}
        />
      </Form>
    </Dialog>
  );
}

function confirmationText(total: number): string {
  return total === 0
    ? "None of these invocations will be retried"
    : `Retry ${countNoun(total, "invocation")}?`;
}

function outcomeText(plan: readonly BulkProgress[]): string {
  const done = sum(plan, (each) => each.done);
  const rejected = sum(plan, ({ failedCount }) => failedCount);
  const stopped = plan.find((each) => each.stopped !== undefined)?.stopped;
  const [first] = plan.flatMap(({ failed }) => failed);
  return [
    `Retrying ${countNoun(done, "invocation")}.`,
    ...(first === undefined ? [] : [`${formatCount(rejected)} rejected: ${restartSentence(first.message)}`]),
    ...(stopped === undefined ? [] : [`Ended early: ${stopped}.`]),
    ...plan.map(bulkRestartWarningText),
  ].join(" ");
}

function sum(plan: readonly BulkProgress[], of: (progress: BulkProgress) => number): number {
  return plan.reduce((total, each) => total + of(each), 0);
}

/** Runs the requests sequentially, waiting for each to finish. */
async function runEach(
  { invocations }: AdminClient,
  requests: readonly BulkRequest[],
  onProgress: (done: number) => void,
): Promise<readonly BulkProgress[]> {
  const ended: BulkProgress[] = [];
  for (const request of requests) {
    // An action without matches would add an empty job. The dry run cannot decide this, because statuses change.
    const { items, nextCursor } = await invocations.list({ ...request.filter, limit: 1 });
    if (items.length === 0 && nextCursor === undefined) continue;
    let progress = await invocations.bulk(request);
    while (!progress.finished) {
      onProgress(sum(ended, ({ done }) => done) + progress.done);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      progress = await invocations.bulkProgress(progress.id);
    }
    ended.push(progress);
  }
  return ended;
}
