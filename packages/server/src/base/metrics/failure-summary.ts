/** Extracts the facts about a permanent failure that incidents show and that marks match. */

import {
  type CurrentFailure,
  failureGroupId,
  findCurrentFailure,
  hasTimedOut,
  hasUnreportedCleanupFailure,
  hasRecordedCleanupFailure,
  type Invocation,
  isUnreceivedFailure,
  type Tables,
} from "@holdfast/engine";
import { type Failure, type FailureKind, redactFailureMessage, truncateText } from "@holdfast/protocol";

const KEY_LENGTH_MAX = 100;
const MESSAGE_LENGTH_MAX = 400;
/** The status of a cancellation. A timeout has it too, as do the conflicts that handlers report. */
const CANCELLED_STATUS = 409;

/** It contains no payload, so it may outlive its invocation. */
export type FailureSummary = {
  readonly id: string;
  readonly at: number;
  /** The key of the workflow or object, or "". */
  readonly key: string;
  readonly message: string;
  /** The failure group and the code, because one group can contain both "status 402" and "status 401". */
  readonly group: string;
  readonly kind: FailureKind;
  readonly isRestart: boolean;
};

/** Returns undefined unless the failure may send a first-failure alert. The step is known only while the journal is retained. */
export function summarizeUnreceivedFailure(
  tables: Tables,
  row: Readonly<Invocation>,
): FailureSummary | undefined {
  if (row.result?.kind !== "failure" || !isUnreceivedFailure(row)) return undefined;
  // The incident about its failed undo steps sends the alert.
  if (hasRecordedCleanupFailure(row) && !hasUnreportedCleanupFailure(row)) return undefined;
  const current = findCurrentFailure(row, () => tables.journalFromEnd(row));
  if (current === undefined) return undefined;
  const kind = kindOf(row, row.result.failure, current);
  return {
    ...describeFailure(row, row.result.failure),
    group: `${failureGroupId(row, current)} ${kind.code}`,
    kind,
    isRestart: row.source.kind === "restart",
  };
}

/** Returns what a mark must match, also for a failure that its request has received. */
export function failureKindOf(row: Readonly<Invocation>, current: CurrentFailure): FailureKind | undefined {
  return row.result?.kind === "failure" ? kindOf(row, row.result.failure, current) : undefined;
}

function kindOf(row: Readonly<Invocation>, failure: Failure, { where }: CurrentFailure): FailureKind {
  const { service, handler } = row.target;
  const step = where === "" ? {} : { step: where.replace(/^step /, "") };
  return { service, handler, ...step, code: codeOf(row, failure) };
}

export function describeFailure(
  row: Readonly<Invocation>,
  failure: Failure,
): Pick<FailureSummary, "id" | "at" | "key" | "message"> {
  const message = redactFailureMessage(failure).trim().replaceAll(/\s+/g, " ");
  const timeout = hasTimedOut(row) ? "Timed out: " : "";
  return {
    id: row.id,
    at: row.completedAt,
    key: truncateText(row.target.key, KEY_LENGTH_MAX),
    message:
      (hasUnreportedCleanupFailure(row) ? "Cleanup after a cancellation failed: " : timeout) +
      truncateText(message, MESSAGE_LENGTH_MAX),
  };
}

/** Failures with the same key are interchangeable: a mark matches all of them or none, and the newest can announce their cause. */
export function failureRecordKey({ group, kind, isRestart }: FailureSummary): string {
  return `${group} ${isRestart} ${kind.service}/${kind.handler} ${kind.step ?? ""}`;
}

/**
 * Returns the failure to drop from a full list, which is ordered oldest first. A group loses its last failure only if no group has
 * two, so frequent failures never displace a rare one.
 */
export function mostRedundantFailure<Item extends FailureSummary>(failures: readonly Item[]): Item {
  const largest = (items: readonly Item[], key: (item: Item) => string): Item[] =>
    [...Map.groupBy(items, key).values()].reduce((a, b) => (b.length > a.length ? b : a));
  const sameGroup = largest(failures, ({ group }) => group);
  return largest(sameGroup, failureRecordKey)[0] as Item;
}

function codeOf(row: Readonly<Invocation>, { code: status, metadata }: Failure): string {
  const own = metadata?.findLast(([name]) => name === "holdfast.code")?.[1];
  return own ?? (status === CANCELLED_STATUS && hasTimedOut(row) ? "timed-out" : String(status));
}
