/** Describes limit rules and pauses, and counts the calls that each rule applies to. */

import { setImmediate } from "node:timers/promises";

import {
  SERVICE_RULE_ROOT,
  UNSCOPED_BUCKET,
  SCOPES_BUCKET,
  findBucketRule,
  handlerToScopeBucket,
  isInFlightBucket,
  type BucketRow,
  type LimitRule,
  type Tables,
} from "@holdfast/engine";
import {
  HANDLER_RULE_PREFIX,
  toRuleOptions,
  formatLimitPattern,
  type LimitRuleInfo,
} from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import type { Rpc } from "../../../runtime/index.ts";

const PAUSES_MAX = 20;

/** The number of buckets examined per event-loop tick. */
const BUCKETS_PER_TICK = 10_000;

/** `lanes` excludes the calls without a scope, which count as one scope however many partitions have them. */
type RuleUsage = {
  lanes: number;
  running: number;
  waiting: number;
  inFlightCount?: number;
  hasUnscoped?: boolean;
};

export const READ_LIMIT_RULE_USAGE_RPC: Rpc<undefined, ReadonlyMap<string, RuleUsage>> = {
  name: "rule-uses",
  /** Counts the running and waiting invocations in the buckets that each rule applies to, by pattern. */
  async run({ tables }) {
    const uses = new Map<string, RuleUsage>();
    if (tables.limitRules.size === 0) return uses;
    for (const top of [SCOPES_BUCKET, SERVICE_RULE_ROOT]) {
      const end = `${top}0`; // "0" follows "/", so this sorts after all bucket keys.
      for (let from: string | undefined = `${top}/`; from !== undefined;) {
        const page = tables.buckets.scan(from, end, BUCKETS_PER_TICK);
        for (const [bucket, row] of page) addUsage(uses, tables, bucket, row);
        from = page.length < BUCKETS_PER_TICK ? undefined : `${page.at(-1)?.[0]}\u0000`;
        if (from !== undefined) await setImmediate();
      }
    }
    return uses;
  },
};

/** Returns the pauses for `/health`, which omits the field if there are none. `prefix` filters by pattern. */
export function activePauseRules(
  { limits }: Tables,
  prefix = "",
): { readonly pauses?: readonly LimitRuleInfo[] } {
  if (!limits.hasPauses) return {};
  const paused = [...limits.rules.values()].filter(
    (rule) => rule.concurrency === 0 && !rule.disabled && rule.pattern.startsWith(prefix),
  );
  return { pauses: paused.slice(0, PAUSES_MAX).map((rule) => toLimitRuleInfo(rule)) };
}

export function toLimitRuleInfo(rule: LimitRule, warning?: string): LimitRuleInfo {
  return {
    pattern: rule.pattern,
    ...(rule.pattern.startsWith(HANDLER_RULE_PREFIX) ? { handler: formatLimitPattern(rule.pattern) } : {}),
    ...toRuleOptions(rule),
    ...(rule.afterPause === undefined
      ? {}
      : { afterPause: rule.afterPause && toRuleOptions(rule.afterPause) }),
    ...(rule.description === "" ? {} : { description: rule.description }),
    disabled: rule.disabled,
    version: rule.version,
    modifiedAt: toIso(rule.modifiedAt),
    ...(warning === undefined ? {} : { warning }),
  };
}

function addUsage(
  uses: Map<string, RuleUsage>,
  tables: Tables,
  bucket: string,
  row: Readonly<BucketRow>,
): void {
  // Invocations that are queued behind a claim are in their handler's queue, but are blocked by a rule of their scope, so
  // count them for that rule. The claim itself is already counted in the scope's bucket.
  const parked = row.isParked ? handlerToScopeBucket(bucket) : undefined;
  const limits = ["concurrency", "rate"] as const;
  for (const rule of new Set(
    limits.map((limit) => findBucketRule(tables.limitRules, parked ?? bucket, limit)),
  )) {
    if (rule === undefined || row.running + row.waiting === 0) continue;
    const usage = uses.get(rule.pattern) ?? { lanes: 0, running: 0, waiting: 0 };
    const isOfHandler = rule.pattern.startsWith(HANDLER_RULE_PREFIX);
    const scopes = isOfHandler ? bucketScopes(tables, bucket, row) : undefined;
    if (scopes?.delete(UNSCOPED_BUCKET) === true) usage.hasUnscoped = true;
    // Under an in-flight limit, every call passes the bucket of that limit, so only that bucket counts scopes.
    const isInFlight = isInFlightBucket(bucket);
    if (parked === undefined && isInFlight === (rule.inFlight !== undefined))
      usage.lanes += scopes?.size ?? 1;
    if (isInFlight) usage.inFlightCount = (usage.inFlightCount ?? 0) + row.running;
    else usage.running += row.running;
    usage.waiting += parked === undefined ? row.waiting : row.waiting - 1;
    uses.set(rule.pattern, usage);
  }
}

/**
 * Returns the scopes that are scheduled round-robin in a handler's bucket, or in the buckets of a service's
 * handlers.
 */
function bucketScopes(tables: Tables, bucket: string, { turns }: Readonly<BucketRow>): Set<string> {
  const isOfService = bucket.lastIndexOf("/") === SERVICE_RULE_ROOT.length;
  const scopes = isOfService
    ? [...turns].flatMap((handler) => [...(tables.buckets.get(`${bucket}/${handler}`)?.turns ?? [])])
    : [...turns];
  return new Set(scopes.filter((scope) => scope !== ""));
}
