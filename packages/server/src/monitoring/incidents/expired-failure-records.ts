/**
 * Summarizes the expired failures of an incident in one record for each `failureRecordKey`.
 *
 * Adding a failure again changes nothing, so a failed check, a recovery and a failover can all repeat it. A failure that is newer
 * than its record always becomes the newest one. A failure that expires out of order can be missing from the count.
 */

import { failureRecordKey, type FailureSummary, mostRedundantFailure } from "../../base/index.ts";

export const RECORDS_MAX = 40;
export const KEYS_SHOWN = 5;

export type FailedKey = Pick<FailureSummary, "at" | "key">;

/** The fields of `FailureSummary` describe the newest failure. */
export type ExpiredFailureRecord = FailureSummary & {
  readonly firstAt: number;
  /** A lower bound. */
  readonly count: number;
  /** The newest distinct keys, oldest first. One more than `KEYS_SHOWN` is kept, to show that there are others. */
  readonly keys: readonly FailedKey[];
};

/** Orders oldest first. The order is total, because an unstable order would store the incident in every check. */
export function compareFailures(a: FailureSummary, b: FailureSummary): number {
  return a.at - b.at || Number(a.id > b.id) - Number(a.id < b.id);
}

/** Returns true if the failure is within the period of its record, and thus counts as added. */
export function isRecorded(records: readonly ExpiredFailureRecord[], failure: FailureSummary): boolean {
  return records.some(
    (record) =>
      record.group === failure.group &&
      record.firstAt <= failure.at &&
      compareFailures(failure, record) <= 0 &&
      failureRecordKey(record) === failureRecordKey(failure),
  );
}

/** `failures` must be distinct. Returns the records oldest first. */
export function addToRecords(
  records: readonly ExpiredFailureRecord[],
  failures: readonly FailureSummary[],
): ExpiredFailureRecord[] {
  const added = failures.map((failure): ExpiredFailureRecord => {
    const { at, key } = failure;
    return { ...failure, firstAt: at, count: isRecorded(records, failure) ? 0 : 1, keys: [{ at, key }] };
  });
  const parts = Map.groupBy([...added, ...records].toSorted(compareFailures), failureRecordKey);
  const kept: ExpiredFailureRecord[] = [];
  for (const record of Array.from(parts.values(), combine).toSorted(compareFailures))
    if (kept.push(record) > RECORDS_MAX) kept.splice(kept.indexOf(mostRedundantFailure(kept)), 1);
  return kept;
}

/** `parts` are ordered oldest first. */
function combine(parts: readonly ExpiredFailureRecord[]): ExpiredFailureRecord {
  const keys = parts.flatMap((part) => part.keys).toSorted((a, b) => a.at - b.at);
  const distinct = Array.from(
    Map.groupBy(keys.toReversed(), ({ key }) => key).values(),
    ([newest]) => newest as FailedKey,
  );
  return {
    ...(parts.at(-1) as ExpiredFailureRecord),
    firstAt: Math.min(...parts.map(({ firstAt }) => firstAt)),
    count: parts.reduce((sum, { count }) => sum + count, 0),
    keys: distinct.slice(0, KEYS_SHOWN + 1).toReversed(),
  };
}
