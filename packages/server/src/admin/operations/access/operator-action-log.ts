/**
 * Describes operator actions for the server's log: every change, every bulk action and its result, and every rejected
 * request.
 */

import { HoldfastError, type AuditEntry, type BulkProgress } from "@holdfast/protocol";

import type { OperatorInfo } from "./operator-auth.ts";

export type OperatorLogEntry = Partial<Pick<AuditEntry, keyof OperatorInfo>> & {
  /** The action, e.g. "cancel". For a rejected request, its method and path, e.g. "POST /invocations/inv_1…/cancel". */
  readonly action: string;
  readonly target?: string;
  readonly detail?: string;
  readonly invocationId?: string;
  /** "done", or the error code. */
  readonly outcome: string;
  /** For a bulk action, its filter, and the number of invocations that were changed, rejected and left out. */
  readonly filter?: string;
  readonly done?: number;
  readonly refused?: number;
  readonly leftOut?: number;
};

/** Returns false for read-only requests. Queries and checks use POST but change nothing. */
export function isWriteRequest(method: string, path: readonly string[]): boolean {
  return method !== "GET" && path.at(-1) !== "query" && path[0] !== "check" && path[0] !== "journals";
}

/** Omits the value, because the server's log must not contain payloads. */
export function auditToLogEntry({ id: _id, at: _at, value: _value, ...did }: AuditEntry): OperatorLogEntry {
  return did;
}

/** `operator` has no identity if the token was rejected. */
export function adminRejectionLogEntry(
  operator: Partial<OperatorInfo>,
  method: string,
  path: readonly string[],
  error: unknown,
): OperatorLogEntry {
  const outcome = error instanceof HoldfastError ? error.code : "internal-error";
  return { ...operator, action: `${method} /${path.join("/")}`, outcome };
}

export function bulkActionLogEntry(
  { action, done, failedCount, leftOutCount, stopped, repair }: BulkProgress,
  filter: object,
  operator: OperatorInfo,
): OperatorLogEntry {
  return {
    ...operator,
    action: repair === undefined ? action : "repair",
    outcome: stopped ?? "done",
    filter: JSON.stringify(filter),
    done,
    refused: failedCount,
    leftOut: leftOutCount,
  };
}
