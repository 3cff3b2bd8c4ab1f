import type { InvocationSummary } from "@holdfast/server";

import { isStoreOutage } from "../database/step-recorder.ts";
import type { DeploymentStepTable } from "../database/tables.ts";
import { FIND_UPLOAD_STEP } from "../workflows/deployment.ts";

/** An internal Slipway error that blocks a deployment's workflow. The workflow is either retrying or waiting for an operator. */
export interface BlockedDeployWorkflowInfo {
  readonly message: string;
  readonly isPaused: boolean;
  readonly nextTryAt?: number;
  /** The store's error message, if the workflow is waiting for the store. This is not a failure of Slipway. */
  readonly storeOutage?: string;
}

type WorkflowInfo = Pick<InvocationSummary, "status" | "result" | "nextRetryAt" | "lastFailure">;

const ENDS_OF_SLIPWAY: readonly string[] = ["engine-restarted", "engine-crashed"];

/**
 * Returns the workflow's problem, if any. A failure caused by an earlier Slipway crash is not reported once the workflow is
 * running again, because the user who restarted Slipway already knows about it.
 */
export function findWorkflowProblem(
  workflow: WorkflowInfo | undefined,
  steps: readonly Pick<DeploymentStepTable, "name" | "status" | "result" | "note">[] = [],
): BlockedDeployWorkflowInfo | undefined {
  if (workflow?.lastFailure === undefined || workflow.result !== undefined) return undefined;
  const { status, nextRetryAt, lastFailure } = workflow;
  const isPaused = status === "paused";
  if (!isPaused && nextRetryAt === undefined && ENDS_OF_SLIPWAY.includes(lastFailure.errorCode ?? ""))
    return undefined;
  const next = !isPaused && nextRetryAt !== undefined ? { nextTryAt: Date.parse(nextRetryAt) } : {};
  const entry = lastFailure.relatedEntry?.name;
  // `SourceUploadLookup.find` also runs outside the workflow, and records its executions as the step "upload".
  const failedStep = entry === FIND_UPLOAD_STEP ? "upload" : entry;
  const last = steps.findLast((step) => step.name === failedStep && step.status !== "begun");
  const outage = last !== undefined && isStoreOutage(last) ? { storeOutage: last.note ?? "" } : {};
  return { message: lastFailure.message, isPaused, ...next, ...outage };
}
