/**
 * Counts the invocations that started before an in-flight limit applied to them. They can be suspended on disk, where only the
 * server can search for them. The limit admits nothing until the count has finished. The request is stored and counting is
 * idempotent, so after a crash the server starts over.
 */
import { isUnlimitedRule } from "@holdfast/protocol";

import type { CountInFlightRecord } from "../log-record.ts";
import type { LimitRule } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { startQueuedCalls } from "../rules/dispatch/fair-scheduling.ts";
import { resumePermitReports } from "../rules/dispatch/partition-permit-exchange.ts";
import { requestBucketSweep } from "../rules/limits/deferred-queue-work.ts";
import { countStartedInvocation } from "../rules/limits/in-flight-slots.ts";
import { dropEmptyBucket, editBucket } from "../rules/limits/limit-buckets.ts";
import { inFlightCountPattern, isInFlightBucket } from "../rules/limits/limit-rules.ts";
import { SERVICE_RULE_ROOT, type Tables } from "../tables/tables.ts";

/** Call this after a rule has changed. A limit that only changes its value needs no count. */
export function requestInFlightCount(tables: Tables, pattern: string, before: LimitRule | undefined): void {
  const { hasInFlight, rules, version } = tables.limits;
  if (!hasInFlight || effectOnInFlight(before) === effectOnInFlight(rules.get(pattern))) return;
  const root = editBucket(tables, SERVICE_RULE_ROOT);
  const counted = inFlightCountPattern(pattern);
  root.pendingCounts = [...new Map(root.pendingCounts).set(counted, version)];
}

function effectOnInFlight(rule: LimitRule | undefined): "limits" | "exempts" | "none" {
  if (rule?.disabled !== false) return "none";
  if (rule.inFlight !== undefined) return "limits";
  return isUnlimitedRule(rule) ? "exempts" : "none";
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
  const root = editBucket(tables, SERVICE_RULE_ROOT);
  const pending = root.pendingCounts?.filter(([, version]) => version > finishedVersion) ?? [];
  root.pendingCounts = pending.length === 0 ? undefined : pending;
  dropEmptyBucket(tables, SERVICE_RULE_ROOT);
  resumePermitReports(context);
  serveInFlightQueues(context);
}

/** Starts the calls that any in-flight limit now allows. A rule for all scopes can open any number of queues. */
export function serveInFlightQueues(context: ApplyContext): void {
  const names = [...(context.tables.buckets.get(SERVICE_RULE_ROOT)?.turns ?? [])];
  const buckets = names.map((name) => `${SERVICE_RULE_ROOT}/${name}`).filter(isInFlightBucket);
  if (buckets.length <= Math.max(0, context.budget)) startQueuedCalls(context, buckets);
  else requestBucketSweep(context, SERVICE_RULE_ROOT, false);
}
