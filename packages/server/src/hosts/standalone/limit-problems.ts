/** Reports limits that are nearly reached, so that an operator is warned before anything is rejected or removed. */

import { formatBytes, type DataUsage } from "@holdfast/protocol";

import type { ServerProblem } from "../../base/index.ts";

/** The fraction of a limit at which it counts as nearly reached. */
const NEARLY = 0.9;

export type ConnectionUsage = {
  readonly source: string;
  readonly connections: number;
  readonly connectionsMax: number;
};

export function connectionLimitProblem(usage: ConnectionUsage): readonly ServerProblem[] {
  const { source, connections, connectionsMax } = usage;
  if (connections < connectionsMax * NEARLY) return [];
  const message = `${connections} connections to the ${source} port are open. Connections beyond ${connectionsMax} are rejected: increase ${source}.connectionsMax`;
  return [{ code: `${source}-connections-nearly-used`, message }];
}

export function waitingCallersProblem(waiting: number, max: number): readonly ServerProblem[] {
  if (waiting < max * NEARLY) return [];
  const message =
    `${waiting} callers are waiting for results. Calls beyond ${max} are rejected: increase ingress.waitingCallsMax, or start ` +
    "long-running calls with send and attach to them later";
  return [{ code: "waiting-callers-nearly-used", message }];
}

export function diskBudgetProblem(usage: DataUsage, budgetBytes: number): readonly ServerProblem[] {
  const { invocationBytes, stateBytes, listBytes, streamBytes, eventBytes, protectedBytes } = usage;
  const total = invocationBytes + stateBytes + listBytes + streamBytes + eventBytes;
  if (budgetBytes === 0 || total < budgetBytes * NEARLY) return [];
  const used = `Stored data uses ${formatBytes(total)} of the ${formatBytes(budgetBytes)} budget`;
  // The budget cannot make up for more protected data than this. See `DiskBudget`.
  if (total > budgetBytes && protectedBytes > budgetBytes / 2) {
    const message =
      `${used}, including ${formatBytes(protectedBytes)} of state, lists, events and streams that the budget never deletes. ` +
      "Delete data that you no longer need, or increase retention.diskBudgetBytes";
    return [{ code: "disk-budget-exceeded", message }];
  }
  const message =
    `${used}. Above the budget, the oldest invocations and streams are removed before their retention period ends: ` +
    "increase retention.diskBudgetBytes, or shorten retention.journal or retention.streams";
  return [{ code: "disk-budget-nearly-used", message }];
}
