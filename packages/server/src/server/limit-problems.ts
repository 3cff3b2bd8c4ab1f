/** Reports limits that are nearly reached, so that an operator is warned before anything is rejected or removed. */

import { shownBytes } from "@holdfast/protocol";

import type { Problem } from "../admin/problems.ts";

/** The fraction of a limit at which it counts as nearly reached. */
const NEARLY = 0.9;

export type ConnectionUse = {
  readonly source: string;
  readonly connections: number;
  readonly connectionsMax: number;
};

export function connectionProblem({
  source,
  connections,
  connectionsMax,
}: ConnectionUse): readonly Problem[] {
  if (connections < connectionsMax * NEARLY) return [];
  const setting = `${source}.connectionsMax`;
  return [
    {
      code: `${source}-connections-nearly-used`,
      message: `${connections} connections to the ${source} port are open. Connections beyond ${connectionsMax} are rejected: increase ${setting}`,
    },
  ];
}

export function waitingCallersProblem(waiting: number, max: number): readonly Problem[] {
  if (waiting < max * NEARLY) return [];
  const message =
    `${waiting} callers are waiting for results. Calls beyond ${max} are rejected: increase ingress.waitingCallsMax, or start ` +
    "long-running calls with send and attach to them later";
  return [{ code: "waiting-callers-nearly-used", message }];
}

export function budgetProblem(completedBytes: number, budgetBytes: number): readonly Problem[] {
  if (completedBytes < budgetBytes * NEARLY) return [];
  return [
    {
      code: "disk-budget-nearly-used",
      message:
        `Completed invocations use ${shownBytes(completedBytes)} of the ${shownBytes(budgetBytes)} budget. Above the budget, the oldest are ` +
        "removed before their retention period ends: increase retention.diskBudgetBytes, or shorten retention.journal",
    },
  ];
}
