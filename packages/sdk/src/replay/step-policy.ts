/** Converts the options of a step to the rules for its executions. All steps without options share one policy. */
import type { StepRole } from "@holdfast/protocol";

import type { RunOptions } from "../context.ts";
import { parseRetryIntervalMs, remainingWaitMs } from "../definition/durations.ts";
import { stepRetryPolicy, type StepRetryPolicy } from "../definition/retry-policy.ts";
import type { Environment } from "./environment.ts";
import { defaultStopTimeoutMs } from "./step-executions.ts";

export interface StepPolicy {
  readonly timeoutMs: number | undefined;
  readonly stopTimeoutMs: number;
  readonly retry: StepRetryPolicy | undefined;
  readonly verifiesOutcome: boolean;
  readonly isAtMostOnce: boolean;
  /** True for the SDK's own steps, and for a transaction, which commits only once. */
  readonly isSafeToRepeat: boolean;
  /** The undo of a transaction reads the result from the database instead. */
  readonly keepsLateResult: boolean;
}

/** The members of `ParsedStepOptions` that determine the policy. */
interface PolicyOptions extends Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout"> {
  readonly undo?: unknown;
  readonly role?: StepRole;
  readonly verifiesOutcome?: boolean;
}

const USER_ROLES: ReadonlySet<StepRole> = new Set(["step", "at-most-once", "undo"]);

/** Throws a UsageError if an option is invalid. */
export function toStepPolicy(options: PolicyOptions, clock: Pick<Environment, "now">): StepPolicy {
  const { timeout, stopTimeout, retry, role = "step" } = options;
  const hasUndo = options.undo !== undefined;
  const verifiesOutcome = options.verifiesOutcome === true;
  return {
    timeoutMs: timeout === undefined ? undefined : remainingWaitMs(timeout, "timeout", clock.now()),
    stopTimeoutMs: parseRetryIntervalMs(stopTimeout, "stopTimeout") ?? defaultStopTimeoutMs(hasUndo),
    retry: retry === undefined ? undefined : stepRetryPolicy(retry),
    verifiesOutcome,
    isAtMostOnce: role === "at-most-once",
    isSafeToRepeat: verifiesOutcome || !USER_ROLES.has(role),
    keepsLateResult: hasUndo && role !== "transaction",
  };
}

export const DEFAULT_STEP_POLICY: StepPolicy = toStepPolicy({}, Date);
