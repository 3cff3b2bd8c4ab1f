/**
 * Exchanges permits between a partition and the coordinator. A partition reports what it uses and wants, which also returns
 * the permits that it does not need. The coordinator responds with grants. Its own partition takes part without messages.
 *
 * A change of a service's rules voids all permits for that service. The coordinator grants new ones when every partition has
 * counted its running attempts under the new rules, and has reported them.
 */
import { HANDLER_RULE, serviceOfRule } from "@holdfast/protocol";

import type {
  BucketPermits,
  CountRunningRecord,
  PermitGrantMessage,
  PermitReportMessage,
  PermitUse,
} from "../permit-rows.ts";
import { COORDINATOR } from "../placement.ts";
import type { LimitRule } from "../rows.ts";
import { HANDLERS_BUCKET, type Tables } from "../tables/tables.ts";
import type { Fold } from "./fold.ts";
import { grantPermits, payOffLedger, recordReport } from "./limit-ledger.ts";
import {
  isRated,
  keepsPermits,
  needsPermits,
  noPermits,
  serviceOfBucket,
  touchPermits,
} from "./limit-permits.ts";
import { bucketOfRule } from "./limit-rules.ts";
import { drainLater } from "./limit-slices.ts";
import { startWaiting } from "./limit-turns.ts";
import { sendMessage } from "./partition-outbox.ts";
import { continueLater } from "./slices.ts";
import { clearTimer } from "./timers.ts";

/** The maximum number of permits that a bucket requests in one report. This limit bounds the work of a grant. */
const WANTED_MAX = 1_000;

/** Call this when the rules of these services may have changed, before any invocation starts under the new rules. */
export function followSharedRules(fold: Fold, services: Iterable<string>): void {
  const { partitions, limitRules, limits } = fold.tables;
  if (partitions.placement === undefined) return;
  const ofHandlers = [...limitRules.values()].filter(({ pattern }) => pattern.startsWith(HANDLER_RULE));
  const byService = Map.groupBy(ofHandlers, ({ pattern }) => serviceOfRule(pattern));
  for (const service of services) {
    const rules = byService.get(service) ?? [];
    // A new or changed rule raises the highest version, and a removal lowers the count.
    const identity = `${Math.max(0, ...rules.map(({ version }) => version))}/${rules.length}`;
    const before = partitions.permits(service);
    if (before?.rules === identity) continue;
    for (const timer of [before?.timer, partitions.ledger(service)?.timer])
      if (timer !== undefined && timer !== "") clearTimer(fold, timer);
    if (limits.services.has(service)) voidPermits(fold.tables, service, rules, identity);
    else partitions.setPermits(service, undefined, undefined);
  }
}

function voidPermits(tables: Tables, service: string, rules: readonly LimitRule[], identity: string): void {
  const { partitions, limits } = tables;
  const buckets: Record<string, BucketPermits> = {};
  for (const [bucket, { started }] of Object.entries(partitions.permits(service)?.buckets ?? {}))
    if (needsPermits(tables, bucket)) buckets[bucket] = noPermits(started);
  for (const bucket of [
    `${HANDLERS_BUCKET}/${service}/*`,
    ...rules.map(({ pattern }) => bucketOfRule(pattern)),
  ])
    if (needsPermits(tables, bucket) && tables.buckets.get(bucket) !== undefined)
      buckets[bucket] ??= noPermits();
  const unknown = Array.from({ length: partitions.others.length + 1 }, () => "unknown" as const);
  // Keep the debts. Otherwise, briefly pausing and resuming would allow a second burst.
  const debts = { ...partitions.ledger(service)?.debts };
  // After growth, the debts are in the buckets.
  for (const bucket of rules.map(({ pattern }) => bucketOfRule(pattern))) {
    const debt = tables.buckets.get(bucket)?.debt;
    if (debt !== undefined) debts[bucket] ??= debt;
  }
  partitions.setPermits(
    service,
    { rules: identity, version: limits.version, isCounted: false, owesReport: true, timer: "", buckets },
    partitions.isCoordinator ? { partitions: unknown, accounts: [], debts, timer: "" } : undefined,
  );
}

/** Returns the records that the server must propose. Running invocations are always in memory. */
export function pendingCounts({ limits, partitions, invocations }: Tables): CountRunningRecord[] {
  const records = new Map<string, CountRunningRecord & { readonly ids: string[] }>();
  for (const service of limits.services) {
    const row = partitions.permits(service);
    if (row?.isCounted === false)
      records.set(service, { kind: "count-running", service, version: row.version, ids: [] });
  }
  if (records.size === 0) return [];
  for (const [id, row] of invocations.loaded(() => false))
    if (row?.status === "running") records.get(row.target.service)?.ids.push(id);
  return [...records.values()];
}

/** An attempt that starts after the change is counted at its start, so a list from any time after the change is complete. */
export function countRunning(fold: Fold, { service, version, ids }: CountRunningRecord): void {
  const { partitions, buckets } = fold.tables;
  const known = partitions.permits(service);
  if (known?.version !== version || known.isCounted) return;
  partitions.editPermits(service).isCounted = true;
  if (ids.length > 0) {
    drainLater(fold, `${HANDLERS_BUCKET}/${service}`);
    buckets.edit(`${HANDLERS_BUCKET}/${service}`).uncounted = [...ids];
  }
  reportLater(fold, service);
}

/** Returns the use of a bucket after it has given up the permits that it does not need, and the number that it keeps. */
function useOf(tables: Tables, bucket: string, permits: Readonly<BucketPermits>): [PermitUse, number] {
  const { running = 0, promised = 0, waiting = 0, turns } = tables.buckets.get(bucket) ?? {};
  // If all queues are parked, their invocations are waiting for their scopes.
  const demand = (turns?.size ?? 0) === 0 ? 0 : waiting;
  const kept = keepsPermits(tables, bucket, permits) ? permits.unused : Math.min(permits.unused, demand);
  const starts = isRated(tables, bucket) ? promised + kept : 0;
  const wanted = Math.min(WANTED_MAX, Math.max(0, demand - kept));
  return [{ slots: running + kept, starts, wanted, mode: permits.mode }, kept];
}

/** Call this at the end of every record. One later record reports the changes of a whole batch. */
export function watchPermits(fold: Fold): void {
  const { tables } = fold;
  const { touchedBuckets } = tables.partitions;
  if (touchedBuckets.size === 0) return;
  for (const bucket of touchedBuckets) {
    const service = serviceOfBucket(bucket);
    const row = tables.partitions.permits(service);
    const permits = row?.timer === "" ? row.buckets[bucket] : undefined;
    if (permits === undefined) continue;
    const [use, kept] = useOf(tables, bucket, permits);
    if (permits.started > 0 || kept < permits.unused || JSON.stringify(use) !== permits.reported)
      reportLater(fold, service);
  }
  touchedBuckets.clear();
}

function reportLater(fold: Fold, service: string): void {
  const row = fold.tables.partitions.editPermits(service);
  if (row.isCounted && row.timer === "") row.timer = continueLater(fold, "permit-report", service);
}

export function continueReport(fold: Fold, service: string): void {
  const { partitions, buckets } = fold.tables;
  if (partitions.permits(service)?.isCounted !== true) return;
  partitions.editPermits(service).timer = "";
  if (buckets.get(`${HANDLERS_BUCKET}/${service}`)?.uncounted === undefined) report(fold, service);
  else reportLater(fold, service);
}

function report(fold: Fold, service: string): void {
  const { tables } = fold;
  const row = tables.partitions.editPermits(service);
  const buckets: Record<string, PermitUse & { readonly started: number }> = {};
  for (const [bucket, permits] of Object.entries(row.buckets)) {
    const [use, unused] = useOf(tables, bucket, permits);
    buckets[bucket] = { ...use, started: permits.started };
    if (use.slots + use.wanted === 0) delete row.buckets[bucket];
    else row.buckets[bucket] = { unused, started: 0, mode: use.mode, reported: JSON.stringify(use) };
  }
  const message = {
    kind: "permit-report",
    service,
    version: row.version,
    isResponse: row.owesReport,
    buckets,
  } as const;
  row.owesReport = false;
  if (tables.partitions.isCoordinator) applyReport(fold, COORDINATOR, message);
  else sendMessage(fold, COORDINATOR, message);
}

export function applyReport(fold: Fold, from: number, message: PermitReportMessage): void {
  const { partitions } = fold.tables;
  if (partitions.ledger(message.service) === undefined) return;
  const ledger = partitions.editLedger(message.service);
  payOffLedger(fold, ledger, false);
  recordReport(fold, ledger, from, message);
  sendGrants(fold, message.service);
}

/** Runs when a rate allows the next permit. */
export function continueGrants(fold: Fold, service: string): void {
  const { partitions } = fold.tables;
  if (partitions.ledger(service) === undefined) return;
  const ledger = partitions.editLedger(service);
  ledger.timer = "";
  payOffLedger(fold, ledger, true);
  sendGrants(fold, service);
}

function sendGrants(fold: Fold, service: string): void {
  const { partitions } = fold.tables;
  for (const [to, buckets] of grantPermits(fold, service, partitions.editLedger(service))) {
    const message = { kind: "permit-grant", service, buckets } as const;
    if (to === COORDINATOR) applyGrant(fold, message);
    else sendMessage(fold, to, message);
  }
}

/** A grant and a change of the rules come from the same outbox, so a grant is always for the current version. */
export function applyGrant(fold: Fold, { service, buckets }: PermitGrantMessage): void {
  const { tables } = fold;
  tables.partitions.editPermits(service).owesReport = true;
  for (const [bucket, { permits, mode }] of Object.entries(buckets)) {
    const own = touchPermits(tables, bucket);
    if (own === undefined) continue;
    own.unused += permits;
    own.mode = mode;
  }
  startWaiting(fold, [`${HANDLERS_BUCKET}/${service}`]);
  // The coordinator must not respond to itself in the same record, because that could cause further grants without a bound.
  if (tables.partitions.isCoordinator) reportLater(fold, service);
  else report(fold, service);
}
