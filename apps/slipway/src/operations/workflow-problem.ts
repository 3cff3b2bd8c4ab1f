import type { InvocationSummary } from "@holdfast/server";

/** An internal Slipway error that blocks a deployment's workflow. The workflow is either retrying or waiting for an operator. */
export interface WorkflowProblem {
  readonly message: string;
  readonly isPaused: boolean;
  readonly nextTryAt?: number;
}

type WorkflowInfo = Pick<InvocationSummary, "status" | "result" | "nextRetryAt" | "lastFailure">;

const ENDS_OF_SLIPWAY: readonly string[] = ["engine-restarted", "engine-crashed"];

/**
 * Returns the workflow's problem, if any. A failure caused by an earlier Slipway crash is not reported once the workflow is
 * running again, because the user who restarted Slipway already knows about it.
 */
export function workflowProblem(workflow: WorkflowInfo | undefined): WorkflowProblem | undefined {
  if (workflow?.lastFailure === undefined || workflow.result !== undefined) return undefined;
  const { status, nextRetryAt, lastFailure } = workflow;
  const isPaused = status === "paused";
  if (!isPaused && nextRetryAt === undefined && ENDS_OF_SLIPWAY.includes(lastFailure.errorCode ?? ""))
    return undefined;
  const next = !isPaused && nextRetryAt !== undefined ? { nextTryAt: Date.parse(nextRetryAt) } : {};
  return { message: lastFailure.message, isPaused, ...next };
}
