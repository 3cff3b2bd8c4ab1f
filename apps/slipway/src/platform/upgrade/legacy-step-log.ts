import type { DeploymentStepTable } from "../../database/tables.ts";
import { readIfExists } from "../../secrets/private-files.ts";

/** A line of `ledger.jsonl`, in which Slipway recorded a deployment's steps in release 0.1. */
export interface LegacyStepLine {
  /** Milliseconds since the Unix epoch. */
  readonly at: number;
  readonly step: string;
  /** A key that is the same for all executions of the step. */
  readonly key: string;
  readonly event: "begin" | "done" | "failed" | "recalled";
  readonly result?: unknown;
  readonly note?: string;
}

/** An execution of a step, in the current format. */
export interface LegacyStep extends Omit<DeploymentStepTable, "deploymentId" | "stepKey" | "result"> {
  readonly key: string;
  readonly result: unknown;
}

/** Returns the steps in the order in which they started. */
export function readLegacySteps(path: string): readonly LegacyStep[] {
  const steps: LegacyStep[] = [];
  for (const { at, step: name, key, event, note = null, result } of readLines(path)) {
    if (event === "begin") {
      const attempt = 1 + steps.filter((step) => step.name === name).length;
      const status = "begun" as const;
      steps.push({ name, attempt, key, status, begunAt: at, endedAt: null, note, result: undefined });
    }
    if (event !== "done" && event !== "failed") continue;
    const index = steps.findLastIndex((step) => step.key === key && step.name === name);
    const started = steps[index];
    if (started !== undefined) steps[index] = { ...started, status: event, endedAt: at, note, result };
  }
  return steps;
}

function readLines(path: string): readonly LegacyStepLine[] {
  return (readIfExists(path)?.toString() ?? "").split("\n").flatMap((line) => {
    if (!line.startsWith("{")) return [];
    try {
      return [JSON.parse(line) as LegacyStepLine];
    } catch {
      return []; // A power failure may have left a partial line.
    }
  });
}
