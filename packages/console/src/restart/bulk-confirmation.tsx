/** The dry run and the confirming buttons of the dialogs that restart invocations in bulk. */
import type { BulkProgress, BulkRequest } from "@holdfast/client";
import { DismissButton, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../session/session.ts";
import { RestartPlanStatus } from "./plan-table.tsx";
import { useDryRun, type DryRun } from "./use-dry-run.ts";

type BulkDryRun = Omit<DryRun<unknown>, "result"> & {
  /** One plan for each request, or none until the first dry run has finished. */
  readonly plans: readonly BulkProgress[];
  /** The number of invocations that a confirmation would affect. */
  readonly ready: number;
  /** Also counts the invocations that have open questions. */
  readonly total: number;
};

/** Previews the requests whenever `requests` is a new array. The first request must be the restart. */
export function useBulkDryRun(requests: readonly BulkRequest[]): BulkDryRun {
  const { invocations } = useSession().admin;
  const { result: plans = [], ...status } = useDryRun(requests, async () => {
    const finished: BulkProgress[] = [];
    for (const request of requests) {
      const started = await invocations.bulk({ ...request, dryRun: true });
      for await (const progress of invocations.followBulk(started))
        if (progress.finished) finished.push(progress);
    }
    return finished;
  });
  const ready = plans.reduce((sum, { done }) => sum + done, 0);
  return { ...status, plans, ready, total: ready + (plans[0]?.needsChoiceCount ?? 0) };
}

type ButtonsProps = {
  readonly dryRun: BulkDryRun;
  /** Returns the text of the confirming button. `count` is undefined if there is nothing to confirm. */
  readonly label: (count: string | undefined) => string;
  readonly isDisabled?: boolean;
};

export function BulkConfirmationButtons({ dryRun, label, isDisabled = false }: ButtonsProps): JSX.Element {
  const { plans, ready, total, isPending, problem } = dryRun;
  const [restart] = plans;
  return (
    <div class="actions">
      <button class="main" disabled={isDisabled || isPending || problem !== undefined || ready === 0}>
        {label(total === 0 ? undefined : formatCount(ready || total))}
      </button>
      <DismissButton>Cancel</DismissButton>
      <RestartPlanStatus table={restart?.table} isPending={isPending} waiting={restart?.needsChoiceCount} />
    </div>
  );
}
