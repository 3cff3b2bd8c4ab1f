/** What operators did, for the server's log: every change, every order for many invocations with its end, and every refusal. */

import { HoldfastError, type AuditEntry, type BulkProgress } from "@holdfast/protocol";

import type { Operator } from "./operators.ts";

export type OperatorAction = Partial<Pick<AuditEntry, keyof Operator>> & {
  /** E.g. "cancel"; of a request that was refused "POST /invocations/inv_1…/cancel". */
  readonly action: string;
  readonly target?: string;
  readonly detail?: string;
  readonly invocationId?: string;
  /** "done", or the code of the error. */
  readonly outcome: string;
  /** For an action on many: what they were selected by, and how many were changed, refused and left out. */
  readonly filter?: string;
  readonly done?: number;
  readonly refused?: number;
  readonly leftOut?: number;
};

/** False for requests that only read: a query and a check are posted as well. */
export function mayChange(method: string, path: readonly string[]): boolean {
  return method !== "GET" && path.at(-1) !== "query" && path[0] !== "check" && path[0] !== "journals";
}

/** The server's log has no payloads. */
export function changeAction({ id: _id, at: _at, value: _value, ...did }: AuditEntry): OperatorAction {
  return did;
}

/** `operator`: absent if the token was refused. */
export function refusedAction(
  operator: Partial<Operator>,
  method: string,
  path: readonly string[],
  error: unknown,
): OperatorAction {
  const outcome = error instanceof HoldfastError ? error.code : "internal-error";
  return { ...operator, action: `${method} /${path.join("/")}`, outcome };
}

export function bulkAction(
  { action, done, failedCount, leftOutCount, stopped }: BulkProgress,
  filter: object,
  operator: Operator,
): OperatorAction {
  return {
    ...operator,
    action,
    outcome: stopped ?? "done",
    filter: JSON.stringify(filter),
    done,
    refused: failedCount,
    leftOut: leftOutCount,
  };
}
