/**
 * Retries failed invocations in bulk. Shows the count in a confirmation dialog first, and afterwards reports the invocations
 * that were not retried.
 */
import type { AdminClient, BulkProgress, RestartChoices } from "@holdfast/client";
import {
  countNoun,
  escapeLine,
  bulkRetryRequests,
  type BulkRequest,
  type InvocationFilter,
} from "@holdfast/protocol";
import { Dialog, DismissButton, errorText, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { limitToDryRunMatches } from "../components/bulk-actions.ts";
import { bulkRestartWarningText } from "../components/bulk-job-labels.ts";
import { FilterSubject } from "../components/dialog-subjects.tsx";
import { RestartQuestions } from "../components/restart-choices.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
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
  const [plan, setPlan] = useState<readonly BulkProgress[]>();
  const [message, setMessage] = useState("");
  const [isBusy, setIsBusy] = useState(false);
  const [choices, setChoices] = useState<RestartChoices>({});
  const [previewed, setPreviewed] = useState(choices);
  const total = sum(plan ?? [], ({ done }) => done);
  const questions = plan?.[0]?.questions;

  const preview = async (chosen: RestartChoices): Promise<void> => {
    setChoices(chosen);
    setPreviewed(chosen);
    setPlan(undefined);
    setMessage("");
    setIsOpen(true);
    try {
      setPlan(await runEach(admin, bulkRetryRequests(filter, chosen), { dryRun: true }));
    } catch (error) {
      setIsOpen(false);
      setMessage(errorText(error));
    }
  };
  const perform = async (): Promise<void> => {
    setIsOpen(false);
    setIsBusy(true);
    try {
      const onProgress = (done: number): void => setMessage(`${formatCount(done)} of ${formatCount(total)}…`);
      const requests = bulkRetryRequests(limitToDryRunMatches(filter, plan?.[0]), previewed);
      setMessage(outcomeText(await runEach(admin, requests, { onProgress })));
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
        <button disabled={isBusy} onClick={() => void preview({})}>
          {count === 1 ? "Retry…" : `Retry all ${formatCount(count)}…`}
        </button>
      )}
      <span role="status">{message}</span>
      {isOpen && (
        <Dialog isFinal onClose={() => setIsOpen(false)} aria-label="Retry failed invocations">
          <Summary plan={plan} />
          <FilterSubject filter={filter} />
          <RestartQuestions questions={questions} canReread choices={choices} onChange={setChoices} />
          <div class="actions">
            {choices !== previewed && (
              <button class="main" disabled={plan === undefined} onClick={() => void preview(choices)}>
                Preview
              </button>
            )}
            {total > 0 && choices === previewed && (
              <button class="main" onClick={() => void perform()}>
                Retry {formatCount(total)}
              </button>
            )}
            <DismissButton>{total > 0 ? "Cancel" : "Close"}</DismissButton>
          </div>
        </Dialog>
      )}
    </div>
  );
}

function Summary({ plan }: { readonly plan: readonly BulkProgress[] | undefined }): JSX.Element {
  const [restarts = 0, resumes = 0] = plan?.map(({ done }) => done) ?? [];
  return (
    <>
      <h2>{confirmationText(plan, restarts + resumes)}</h2>
      {resumes > 0 && <p>{countNoun(resumes, "retrying or paused invocation")} will resume immediately.</p>}
      {restarts > 0 && (
        <p>
          {countNoun(restarts, "failed invocation")} will restart from the failed step on the latest
          deployment.
        </p>
      )}
      {plan !== undefined && <Reasons plan={plan} />}
      {plan?.[0]?.stopped !== undefined && <ErrorAlert text={plan[0].stopped} />}
      {plan !== undefined && <Rest plan={plan} />}
    </>
  );
}

function confirmationText(plan: readonly BulkProgress[] | undefined, total: number): string {
  if (plan === undefined) return "Counting…";
  if (total === 0 && plan[0]?.questions) return "These restarts need your choices";
  return total === 0
    ? "None of these invocations can be retried"
    : `Retry ${countNoun(total, "invocation")}?`;
}

const REASONS_MAX = 5;

/** Lists the most common restart points of the completed invocations, each with its reason. */
function Reasons({ plan }: { readonly plan: readonly BulkProgress[] }): JSX.Element {
  const reasons = plan.flatMap((each) => each.reasons ?? []);
  return (
    <ul class="lines">
      {reasons.slice(0, REASONS_MAX).map(({ reason, count }) => (
        <li key={reason}>
          {formatCount(count)}: <bdi>{escapeLine(reason)}</bdi>
        </li>
      ))}
      {reasons.length > REASONS_MAX && <li>and other reasons</li>}
    </ul>
  );
}

function Rest({ plan }: { readonly plan: readonly BulkProgress[] }): JSX.Element {
  const leftOut = sum(plan, ({ leftOutCount }) => leftOutCount);
  const [first] = plan.flatMap(({ failed }) => failed);
  const rejected = sum(plan, ({ failedCount }) => failedCount);
  return (
    <>
      {leftOut > 0 && (
        <p>
          {countNoun(leftOut, "invocation")} will be skipped (cancelled, killed, or a restart would duplicate
          work).
        </p>
      )}
      {first !== undefined && (
        <p>
          {countNoun(rejected, "invocation")} cannot be retried: {first.message}
        </p>
      )}
    </>
  );
}

function outcomeText(plan: readonly BulkProgress[]): string {
  const done = sum(plan, (each) => each.done);
  const rejected = sum(plan, ({ failedCount }) => failedCount);
  const stopped = plan.find((each) => each.stopped !== undefined)?.stopped;
  const [first] = plan.flatMap(({ failed }) => failed);
  return [
    `Retrying ${countNoun(done, "invocation")}.`,
    ...(first === undefined ? [] : [`${formatCount(rejected)} rejected: ${first.message}.`]),
    ...(stopped === undefined ? [] : [`Ended early: ${stopped}.`]),
    ...plan.map(bulkRestartWarningText),
  ].join(" ");
}

function sum(plan: readonly BulkProgress[], of: (progress: BulkProgress) => number): number {
  return plan.reduce((total, each) => total + of(each), 0);
}

type RunOptions = { readonly dryRun?: boolean; readonly onProgress?: (done: number) => void };

/** Runs the requests sequentially, waiting for each to finish. */
async function runEach(
  { invocations }: AdminClient,
  requests: readonly BulkRequest[],
  { dryRun = false, onProgress }: RunOptions,
): Promise<readonly BulkProgress[]> {
  const ended: BulkProgress[] = [];
  for (const request of requests) {
    // An action without matches would add an empty job. The dry run cannot decide this, because statuses change.
    if (!dryRun) {
      const { items, nextCursor } = await invocations.list({ ...request.filter, limit: 1 });
      if (items.length === 0 && nextCursor === undefined) continue;
    }
    let progress = await invocations.bulk({ ...request, dryRun });
    while (!progress.finished) {
      onProgress?.(sum(ended, ({ done }) => done) + progress.done);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
      progress = await invocations.bulkProgress(progress.id);
    }
    ended.push(progress);
  }
  return ended;
}
