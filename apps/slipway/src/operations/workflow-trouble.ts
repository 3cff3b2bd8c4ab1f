import type { InvocationSummary } from "@holdfast/server";

/** What keeps a deployment's workflow: an error of Slipway itself, which is tried again, or waits for an operator. */
export interface WorkflowTrouble {
  readonly message: string;
  readonly isPaused: boolean;
  readonly nextTryAt?: number;
}

type WorkflowFacts = Pick<InvocationSummary, "status" | "result" | "nextRetryAt" | "lastFailure">;

const ENDS_OF_SLIPWAY: readonly string[] = ["engine-restarted", "engine-crashed"];

/** Undefined while the workflow runs, also if Slipway crashed before: the user who started it again knows that. */
export function troubleOf(workflow: WorkflowFacts | undefined): WorkflowTrouble | undefined {
  if (workflow?.lastFailure === undefined || workflow.result !== undefined) return undefined;
  const { status, nextRetryAt, lastFailure } = workflow;
  const isPaused = status === "paused";
  if (!isPaused && nextRetryAt === undefined && ENDS_OF_SLIPWAY.includes(lastFailure.errorCode ?? ""))
    return undefined;
  const next = !isPaused && nextRetryAt !== undefined ? { nextTryAt: Date.parse(nextRetryAt) } : {};
  return { message: lastFailure.message, isPaused, ...next };
}
