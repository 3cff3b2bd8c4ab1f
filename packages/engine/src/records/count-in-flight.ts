/**
 * Counts the invocations that started before an in-flight limit applied to them. They can be suspended on disk, where only the
 * server can search for them. The limit admits nothing until the count has finished. The request is stored and counting is
 * idempotent, so after a crash the server starts over.
 */
import type { CountInFlightRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { startQueuedCalls } from "../rules/dispatch/fair-scheduling.ts";
import { resumePermitReports } from "../rules/dispatch/partition-permit-exchange.ts";
import { countStartedInvocation } from "../rules/limits/in-flight-slots.ts";
import { dropEmptyBucket, editBucket, pendingInFlightCounts } from "../rules/limits/limit-buckets.ts";
import { inFlightLimitBucket } from "../rules/limits/limit-rules.ts";
import { SERVICE_RULE_ROOT, type Tables } from "../tables/tables.ts";

/** Call this after a rule has gained an in-flight limit. A limit that only changes its value needs no count. */
export function requestInFlightCount(tables: Tables, pattern: string): void {
  const root = editBucket(tables, SERVICE_RULE_ROOT);
  root.pendingCounts = [...new Map(root.pendingCounts).set(pattern, tables.limits.version)];
}

export function applyCountInFlight(
  context: ApplyContext,
  { ids, finishedVersion }: CountInFlightRecord,
): void {
  const { tables } = context;
  for (const id of ids) {
    const row = tables.invocations.get(id);
    if (row !== undefined) countStartedInvocation(tables, row);
  }
  if (finishedVersion === undefined) return;
  const buckets = pendingInFlightCounts(tables).map(([pattern]) => inFlightLimitBucket(pattern));
  const root = editBucket(tables, SERVICE_RULE_ROOT);
  const pending = root.pendingCounts?.filter(([, version]) => version > finishedVersion) ?? [];
  root.pendingCounts = pending.length === 0 ? undefined : pending;
  dropEmptyBucket(tables, SERVICE_RULE_ROOT);
  resumePermitReports(context);
  startQueuedCalls(context, buckets);
}
