/**
 * Changes limit rules. The new rules also apply to waiting invocations, which start if the new limits allow it. Running
 * attempts continue.
 *
 * If all waiting and running invocations fit into the budget, this record updates them. Otherwise it schedules sweeps of the
 * affected queues.
 */
import {
  HANDLER_RULE_PREFIX,
  toRuleOptions,
  serviceOfLimitPattern,
  type RuleLimits,
} from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { ApplyOutcome } from "../effect.ts";
import type { ChangeLimitRulesRecord, LimitRuleChange } from "../log-record.ts";
import type { Invocation, LimitRule, LimitRulesRow } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { setHandlerBucket } from "../rules/core/queue-fields.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { dropQueueClaim, startQueuedCalls } from "../rules/dispatch/fair-scheduling.ts";
import { moveSlotToNewBucket } from "../rules/dispatch/limit-bucket-sweeps.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { syncPermitRules } from "../rules/dispatch/partition-permit-exchange.ts";
import { scheduleBucketDrain, requestBucketSweep } from "../rules/limits/deferred-queue-work.ts";
import { joinInFlightQueue } from "../rules/limits/in-flight-slots.ts";
import {
  bucketSubtree,
  compareByQueueTime,
  limitQueueCallIds,
  joinLimitQueue,
  leaveLimitQueue,
  queuePositionOf,
} from "../rules/limits/limit-queues.ts";
import { findHandlerBucket, ruleNeedsBucket, ruleRootBucket } from "../rules/limits/limit-rules.ts";
import { scheduleRateTimer } from "../rules/limits/rate-limits.ts";
import { LIMIT_RULES_MAX } from "../settings.ts";
import { inFlightLimitName } from "../tables/bucket-names.ts";
import { compareCodeUnits } from "../tables/key-order.ts";
import { SERVICE_RULE_ROOT, SCOPES_BUCKET, type Tables } from "../tables/tables.ts";
import { requestInFlightCount } from "./count-in-flight.ts";

export function applyChangeLimitRules(
  context: ApplyContext,
  { changes }: ChangeLimitRulesRecord,
): ApplyOutcome {
  const { tables } = context;
  for (const change of changes) {
    const version = tables.limitRules.get(change.pattern)?.version ?? 0;
    if (change.expectedVersion >= 0 && change.expectedVersion !== version)
      return rejectVersion(change, version);
  }
  if (countWith(tables.limitRules, changes) > LIMIT_RULES_MAX)
    return rejectRecord("limit-rule-invalid", `The number of rules cannot exceed ${LIMIT_RULES_MAX}`);
  const isSmall = countAffected(tables, changes) <= context.budget;
  if (isSmall) dropClaims(context);
  const moved = new Set(changes.filter((change) => movesCalls(tables, change)).map(({ pattern }) => pattern));
  const { hasQueueing: hadQueueing, services: servicesBefore } = tables.limits;
  const known = tables.editLimitRules();
  known.version += 1;
  const rules = changes.map((change) => changeRule(known, change, context.at));
  tables.refreshLimitRules();
  const ofHandlers = changes.filter(({ pattern }) => pattern.startsWith(HANDLER_RULE_PREFIX));
  if (ofHandlers.length > 0 && (hadQueueing || tables.limits.hasQueueing))
    tables.partitions.recordRegrouping(context.at);
  syncPermitRules(context, new Set(ofHandlers.map(({ pattern }) => serviceOfLimitPattern(pattern))));
  const inFlightBuckets = updateInFlightLimits(context, ofHandlers, servicesBefore);
  if (isSmall) updateQueues(context, changes, moved);
  else updateQueuesInSlices(context, changes, moved);
  startQueuedCalls(context, inFlightBuckets);
  return { ok: true, detail: { rules: rules.filter((rule) => rule !== undefined) } };
}

/** Updates the counts and permits of the changed in-flight limits, and returns their buckets. */
function updateInFlightLimits(
  context: ApplyContext,
  changes: readonly LimitRuleChange[],
  namesBefore: ReadonlySet<string>,
): string[] {
  const names: string[] = [];
  for (const { pattern } of changes) {
    const name = inFlightLimitName(pattern);
    const isNew = !namesBefore.has(name) && context.tables.hasRulesFor(name);
    if (isNew) requestInFlightCount(context.tables, pattern);
    if (isNew || namesBefore.has(name)) names.push(name);
  }
  syncPermitRules(context, names);
  return names.map((name) => `${SERVICE_RULE_ROOT}/${name}`);
}

/** Returns an upper bound on the number of invocations that `updateQueues` reads. */
function countAffected(tables: Tables, changes: readonly LimitRuleChange[]): number {
  const waitingIn = (bucket: string): number => tables.buckets.get(bucket)?.waiting ?? 0;
  const running = changes.reduce((sum, change) => sum + (change.running?.length ?? 0), 0);
  return waitingIn(SCOPES_BUCKET) + waitingIn(SERVICE_RULE_ROOT) + running;
}

/** `moved` holds the patterns whose change can assign calls to a different bucket. */
function updateQueues(
  context: ApplyContext,
  changes: readonly LimitRuleChange[],
  moved: ReadonlySet<string>,
): void {
  const { tables } = context;
  for (const { running = [] } of changes) for (const id of running) moveSlotToNewBucket(tables, id);
  if (moved.size > 0) requeue(context, new Set([...moved].map(serviceOfLimitPattern)));
  for (const bucket of queuedBuckets(tables)) scheduleRateTimer(context, bucket);
  const services = [...(tables.buckets.get(SERVICE_RULE_ROOT)?.turns ?? [])];
  startQueuedCalls(context, [...services.map((service) => `${SERVICE_RULE_ROOT}/${service}`), SCOPES_BUCKET]);
}

function updateQueuesInSlices(
  context: ApplyContext,
  changes: readonly LimitRuleChange[],
  moved: ReadonlySet<string>,
): void {
  const { tables } = context;
  const moving = new Set([...moved].map(ruleRootBucket));
  for (const { pattern, running = [] } of changes) {
    const top = ruleRootBucket(pattern);
    if (running.length === 0 || !moving.has(top)) continue;
    scheduleBucketDrain(context, top);
    tables.buckets.edit(top).uncounted = [...running];
  }
  // Calls to which no handler rule applied are in the queues of their scopes.
  if ([...moved].some((pattern) => ruleNeedsBucket(tables.limitRules.get(pattern))))
    moving.add(SCOPES_BUCKET);
  const tops = new Set([...changes.map(({ pattern }) => ruleRootBucket(pattern)), ...moving]);
  for (const top of tops) requestBucketSweep(context, top, moving.has(top));
  // Leave the root to its sweep. While a bucket is draining, new calls queue, and the root contains every scope.
  tops.delete(SCOPES_BUCKET);
  startQueuedCalls(context, [...tops]);
}

function queuedBuckets(tables: Tables): string[] {
  return [...bucketSubtree(tables, SCOPES_BUCKET), ...bucketSubtree(tables, SERVICE_RULE_ROOT)];
}

/**
 * Drops all claims, because they were made under the old rules. Afterward no bucket is parked and no waiting invocation
 * holds a slot.
 */
function dropClaims(context: ApplyContext): void {
  const { tables } = context;
  if (tables.buckets.get(SERVICE_RULE_ROOT) === undefined) return;
  const rows = limitQueueCallIds(tables, queuedBuckets(tables), "claims").map((id) =>
    tables.invocations.edit(id),
  );
  for (const row of rows.sort(compareByQueueTime)) dropQueueClaim(context, row);
}

/** Returns true if calls may belong to a different bucket after the change. See `findHandlerBucket`. */
function movesCalls(tables: Tables, { pattern, rule }: LimitRuleChange): boolean {
  if (!pattern.startsWith(HANDLER_RULE_PREFIX)) return false;
  const before = tables.limitRules.get(pattern);
  if (ruleNeedsBucket(before) !== ruleNeedsBucket(rule)) return true;
  // Pausing one handler moves its calls out of the buckets of per-key rules.
  return !pattern.endsWith("/*") && (before?.concurrency === 0) !== (rule?.concurrency === 0);
}

/**
 * Moves the ready invocations of these services to their new queues. This reads every invocation in the queues of these
 * services and in all scope queues.
 */
function requeue(context: ApplyContext, services: ReadonlySet<string>): void {
  const { tables } = context;
  const tops = [SCOPES_BUCKET, ...[...services].map((service) => `${SERVICE_RULE_ROOT}/${service}`)];
  const buckets = tops.flatMap((top) => [...bucketSubtree(tables, top)]);
  const moved = limitQueueCallIds(tables, buckets, "places")
    .map((id) => must(tables.invocations.get(id), `the ready invocation ${id}`))
    .filter(({ target, extras }) => findHandlerBucket(tables, target) !== extras?.handlerBucket);
  for (const { id } of moved.sort(byArrival)) {
    const row = tables.invocations.edit(id);
    leaveLimitQueue(tables, row, false);
    // The caller serves all queues.
    if (joinInFlightQueue(tables, row, [])) continue;
    setHandlerBucket(row, findHandlerBucket(tables, row.target));
    if (row.extras?.handlerBucket !== undefined || row.target.scope !== undefined)
      joinLimitQueue(tables, row);
    else startAttempt(context, row);
  }
}

/** Orders by arrival time. Invocations that arrived in the same millisecond keep their queue order. */
function byArrival(a: Readonly<Invocation>, b: Readonly<Invocation>): number {
  const earlier = Math.max(a.createdAt, a.scheduledAt) - Math.max(b.createdAt, b.scheduledAt);
  if (earlier !== 0) return earlier;
  const [one, other] = [queuePositionOf(a), queuePositionOf(b)];
  return (
    compareCodeUnits(one.bucket, other.bucket) ||
    compareCodeUnits(one.line, other.line) ||
    one.seq - other.seq
  );
}

/**
 * Returns the number of existing rules plus the number that the changes add. Rules that the changes remove are not
 * subtracted.
 */
function countWith(rules: ReadonlyMap<string, LimitRule>, changes: readonly LimitRuleChange[]): number {
  const added = changes.filter(({ pattern, rule }) => rule !== undefined && !rules.has(pattern));
  return rules.size + new Set(added.map(({ pattern }) => pattern)).size;
}

/** Returns the new rule, or the removed one. */
function changeRule(
  known: LimitRulesRow,
  { pattern, rule }: LimitRuleChange,
  at: number,
): LimitRule | undefined {
  const before = known.rules.get(pattern);
  if (rule === undefined) {
    known.rules.delete(pattern);
    return before;
  }
  const after = updatedRule(known, { pattern, ...rule }, at);
  known.rules.set(pattern, after);
  return after;
}

/** Builds the updated rule. A rule keeps its version if its limits are unchanged, even if the description has changed. */
function updatedRule(
  { rules, version }: LimitRulesRow,
  rule: Omit<LimitRule, "version" | "modifiedAt">,
  modifiedAt: number,
): LimitRule {
  const before = rules.get(rule.pattern);
  const isSame = before?.disabled === rule.disabled && limitsText(before) === limitsText(rule);
  const changedAt = isSame
    ? { version: before.version, modifiedAt: before.modifiedAt }
    : { version, modifiedAt };
  // Use the same property order as a decoded rule.
  const { pattern, concurrency, description, disabled, ...rest } = rule;
  return { pattern, concurrency, description, disabled, ...changedAt, ...rest };
}

function limitsText(rule: RuleLimits & Pick<LimitRule, "afterPause">): string {
  return JSON.stringify([toRuleOptions(rule), rule.afterPause]);
}

function rejectVersion({ pattern, expectedVersion }: LimitRuleChange, version: number): ApplyOutcome {
  const found = version === 0 ? "the rule does not exist" : `the current version is ${version}`;
  const expected = expectedVersion === 0 ? "no existing rule" : `version ${expectedVersion}`;
  return rejectRecord(
    "limit-rule-conflict",
    `Cannot change the rule "${pattern}": expected ${expected}, but ${found}`,
  );
}
