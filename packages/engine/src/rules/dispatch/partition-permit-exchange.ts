/**
 * Exchanges permits between a partition and the coordinator. A partition reports what it uses and wants, which also returns
 * the permits that it does not need. The coordinator responds with grants. Its own partition takes part without messages.
 *
 * A change of a service's rules voids all permits for that service. The coordinator grants new ones when every partition has
 * counted its running attempts under the new rules, and has reported them.
 */
import { HANDLER_RULE_PREFIX, serviceOfLimitPattern } from "@holdfast/protocol";

import type {
  BucketPermits,
  CountRunningRecord,
  PermitGrantMessage,
  PermitReportMessage,
  PermitUsage,
} from "../../partition-limit-permit-rows.ts";
import { COORDINATOR_ID } from "../../partition-placement.ts";
import type { LimitRule } from "../../rows.ts";
import { IN_FLIGHT_MARK } from "../../tables/bucket-names.ts";
import { SERVICE_RULE_ROOT, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearTimer } from "../core/timers.ts";
import { scheduleWorkSlice } from "../core/work-budget.ts";
import {
  grantPermits,
  decayPermitLedgerDebts,
  recordPermitReport,
} from "../limits/coordinator-permit-ledger.ts";
import { scheduleBucketDrain } from "../limits/deferred-queue-work.ts";
import { awaitsInFlightCount } from "../limits/limit-buckets.ts";
import { bucketOfRule, inFlightPattern } from "../limits/limit-rules.ts";
import {
  isRateLimited,
  reusesPermits,
  needsLimitPermits,
  emptyPermits,
  serviceOfBucket,
  markPermitsChanged,
} from "../limits/partition-permits.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import { startQueuedCalls } from "./fair-scheduling.ts";

/** The maximum number of permits that a bucket requests in one report. This limit bounds the work of a grant. */
const WANTED_MAX = 1_000;

/** Call this when the rules of these services may have changed, before any invocation starts under the new rules. */
export function syncPermitRules(context: ApplyContext, services: Iterable<string>): void {
  const { partitions, limitRules, limits } = context.tables;
  if (partitions.placement === undefined) return;
  const ofHandlers = [...limitRules.values()].filter(({ pattern }) =>
    pattern.startsWith(HANDLER_RULE_PREFIX),
  );
  const byService = Map.groupBy(ofHandlers, ({ pattern }) => serviceOfLimitPattern(pattern));
  for (const service of services) {
    const rules = byService.get(service) ?? [];
    const inFlightRule = limitRules.get(inFlightPattern(`${SERVICE_RULE_ROOT}/${service}`) ?? "");
    // A new or changed rule raises the highest version, and a removal lowers the count.
    const identity = `${Math.max(inFlightRule?.version ?? 0, ...rules.map(({ version }) => version))}/${rules.length}`;
    const before = partitions.permits(service);
    if (before?.rules === identity) continue;
    for (const timer of [before?.timer, partitions.ledger(service)?.timer])
      if (timer !== undefined && timer !== "") clearTimer(context, timer);
    if (limits.services.has(service)) voidPermits(context.tables, service, rules, identity);
    else partitions.setPermits(service, undefined, undefined);
  }
}

function voidPermits(tables: Tables, service: string, rules: readonly LimitRule[], identity: string): void {
  const { partitions, limits } = tables;
  const buckets: Record<string, BucketPermits> = {};
  for (const [bucket, { started }] of Object.entries(partitions.permits(service)?.buckets ?? {}))
    if (needsLimitPermits(tables, bucket)) buckets[bucket] = emptyPermits(started);
  for (const bucket of [
    `${SERVICE_RULE_ROOT}/${service}/*`,
    ...rules.map(({ pattern }) => bucketOfRule(pattern)),
  ])
    if (needsLimitPermits(tables, bucket) && tables.buckets.get(bucket) !== undefined)
      buckets[bucket] ??= emptyPermits();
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
export function pendingPermitRecounts({ limits, partitions, invocations }: Tables): CountRunningRecord[] {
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
export function recountPermitUse(context: ApplyContext, { service, version, ids }: CountRunningRecord): void {
  const { partitions, buckets } = context.tables;
  const known = partitions.permits(service);
  if (known?.version !== version || known.isCounted) return;
  partitions.editPermits(service).isCounted = true;
  if (ids.length > 0) {
    scheduleBucketDrain(context, `${SERVICE_RULE_ROOT}/${service}`);
    buckets.edit(`${SERVICE_RULE_ROOT}/${service}`).uncounted = [...ids];
  }
  reportLater(context, service);
}

/** Returns the use of a bucket after it has given up the permits that it does not need, and the number that it keeps. */
function permitUse(tables: Tables, bucket: string, permits: Readonly<BucketPermits>): [PermitUsage, number] {
  const { running = 0, promised = 0, waiting = 0, turns } = tables.buckets.get(bucket) ?? {};
  // If all queues are parked, their invocations are waiting for their scopes.
  const demand = (turns?.size ?? 0) === 0 ? 0 : waiting;
  const kept = reusesPermits(tables, bucket, permits) ? permits.unused : Math.min(permits.unused, demand);
  const starts = isRateLimited(tables, bucket) ? promised + kept : 0;
  const wanted = Math.min(WANTED_MAX, Math.max(0, demand - kept));
  return [{ slots: running + kept, starts, wanted, mode: permits.mode }, kept];
}

/** Call this at the end of every record. One later record reports the changes of a whole batch. */
export function schedulePermitReports(context: ApplyContext): void {
  const { tables } = context;
  const { touchedBuckets } = tables.partitions;
  if (touchedBuckets.size === 0) return;
  for (const bucket of touchedBuckets) {
    const service = serviceOfBucket(bucket);
    const row = tables.partitions.permits(service);
    const permits = row?.timer === "" ? row.buckets[bucket] : undefined;
    if (permits === undefined) continue;
    const [use, kept] = permitUse(tables, bucket, permits);
    if (permits.started > 0 || kept < permits.unused || JSON.stringify(use) !== permits.reported)
      reportLater(context, service);
  }
  touchedBuckets.clear();
}

function reportLater(context: ApplyContext, service: string): void {
  const row = context.tables.partitions.editPermits(service);
  if (row.isCounted && row.timer === "") row.timer = scheduleWorkSlice(context, "permit-report", service);
}

export function continuePermitReport(context: ApplyContext, service: string): void {
  const { partitions, buckets } = context.tables;
  if (partitions.permits(service)?.isCounted !== true) return;
  partitions.editPermits(service).timer = "";
  if (awaitsInFlightCount(context.tables, `${SERVICE_RULE_ROOT}/${service}`)) return;
  if (buckets.get(`${SERVICE_RULE_ROOT}/${service}`)?.uncounted === undefined) report(context, service);
  else reportLater(context, service);
}

/** Sends the reports that in-flight limits have withheld while they were counting. */
export function resumePermitReports(context: ApplyContext): void {
  const { limits, partitions } = context.tables;
  if (partitions.placement === undefined) return;
  for (const name of limits.services)
    if (name.startsWith(IN_FLIGHT_MARK) && partitions.permits(name) !== undefined) reportLater(context, name);
}

function report(context: ApplyContext, service: string): void {
  const { tables } = context;
  const row = tables.partitions.editPermits(service);
  const buckets: Record<string, PermitUsage & { readonly started: number }> = {};
  for (const [bucket, permits] of Object.entries(row.buckets)) {
    const [use, unused] = permitUse(tables, bucket, permits);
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
  if (tables.partitions.isCoordinator) applyPermitReport(context, COORDINATOR_ID, message);
  else sendToPartition(context, COORDINATOR_ID, message);
}

export function applyPermitReport(context: ApplyContext, from: number, message: PermitReportMessage): void {
  const { partitions } = context.tables;
  if (partitions.ledger(message.service) === undefined) return;
  const ledger = partitions.editLedger(message.service);
  decayPermitLedgerDebts(context, ledger, false);
  recordPermitReport(context, ledger, from, message);
  sendGrants(context, message.service);
}

/** Runs when a rate allows the next permit. */
export function continuePermitGrants(context: ApplyContext, service: string): void {
  const { partitions } = context.tables;
  if (partitions.ledger(service) === undefined) return;
  const ledger = partitions.editLedger(service);
  ledger.timer = "";
  decayPermitLedgerDebts(context, ledger, true);
  sendGrants(context, service);
}

function sendGrants(context: ApplyContext, service: string): void {
  const { partitions } = context.tables;
  for (const [to, buckets] of grantPermits(context, service, partitions.editLedger(service))) {
    const message = { kind: "permit-grant", service, buckets } as const;
    if (to === COORDINATOR_ID) applyPermitGrant(context, message);
    else sendToPartition(context, to, message);
  }
}

/** A grant and a change of the rules come from the same outbox, so a grant is always for the current version. */
export function applyPermitGrant(context: ApplyContext, { service, buckets }: PermitGrantMessage): void {
  const { tables } = context;
  tables.partitions.editPermits(service).owesReport = true;
  for (const [bucket, { permits, mode }] of Object.entries(buckets)) {
    const own = markPermitsChanged(tables, bucket);
    if (own === undefined) continue;
    own.unused += permits;
    own.mode = mode;
  }
  startQueuedCalls(context, [`${SERVICE_RULE_ROOT}/${service}`]);
  // The coordinator must not respond to itself in the same record, because that could cause further grants without a bound.
  if (tables.partitions.isCoordinator) reportLater(context, service);
  else report(context, service);
}
