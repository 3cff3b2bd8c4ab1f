/**
 * Finds the rules that apply to buckets and calls.
 *
 * A scope rule limits each matching bucket separately. If several rules match, the most specific one that sets a limit
 * applies. Patterns are compared part by part from the left, and a name is more specific than "*". An operator's pause
 * overrides all other rules.
 *
 * A handler rule has one bucket for all callers. A service's bucket has a child for each handler and key with a rule, and
 * one for the rest.
 *
 * An in-flight limit has a separate bucket beside those of the services. See `in-flight-slots.ts`.
 */
import {
  serviceOfLimitPattern,
  HANDLER_RULE_PREFIX,
  isUnlimitedRule,
  type Queueing,
  type RateLimit,
  type RuleLimits,
} from "@holdfast/protocol";

import type { LimitRule, HandlerTarget } from "../../rows.ts";
import {
  escapeBucketPart,
  IN_FLIGHT_MARK,
  inFlightLimitName,
  unescapeBucketPart,
} from "../../tables/bucket-names.ts";
import { SERVICE_RULE_ROOT, SCOPES_BUCKET, type Tables } from "../../tables/tables.ts";

type Rules = ReadonlyMap<string, LimitRule>;
type Limit = "concurrency" | "rate" | "weight";

const ANY_PART = "*";
const IN_FLIGHT_PREFIX = `${SERVICE_RULE_ROOT}/${IN_FLIGHT_MARK}`;
/** The prefix that marks an object key within a bucket key. No handler name starts with this character. */
const KEY_MARK = "=";
/** The placeholder scope, under a handler's bucket, for calls without a scope. No real scope has this name. */
export const UNSCOPED_BUCKET = "~";
/**
 * The number of parts in the key of a handler's bucket: the root, the service and the handler. Later parts are the scope and
 * the limit key.
 */
export const HANDLER_BUCKET_DEPTH = 3;

/** Returns the number of slots in a bucket, or `Infinity` if there is no limit. */
export function bucketConcurrency(rules: Rules, bucket: string): number {
  const rule = findBucketRule(rules, bucket);
  return (isInFlightBucket(bucket) ? rule?.inFlight : rule?.concurrency) ?? Number.POSITIVE_INFINITY;
}

export function bucketRate(rules: Rules, bucket: string): RateLimit | undefined {
  return findBucketRule(rules, bucket, "rate")?.rate;
}

/**
 * Returns the number of consecutive starts that a bucket gets per round. Under a handler's bucket, scopes and limit keys use
 * the weights of their own rules.
 */
export function bucketWeight(rules: Rules, bucket: string): number {
  if (rules.size === 0) return 1;
  return findBucketRule(rules, handlerToScopeBucket(bucket) ?? bucket, "weight")?.weight ?? 1;
}

/** Maps a bucket under a handler's bucket to the scope bucket with the same scope and limit key. */
export function handlerToScopeBucket(bucket: string): string | undefined {
  const parts = isHandlerBucket(bucket) ? bucket.split("/").slice(HANDLER_BUCKET_DEPTH) : [];
  return parts.length === 0 || parts[0] === UNSCOPED_BUCKET ? undefined : [SCOPES_BUCKET, ...parts].join("/");
}

export function isHandlerBucket(bucket: string): boolean {
  return bucket.startsWith(SERVICE_RULE_ROOT);
}

/** Returns the rule that determines this limit for a bucket. "concurrency" selects the rule that sets the number of slots. */
export function findBucketRule(
  rules: Rules,
  bucket: string,
  limit: Limit = "concurrency",
): LimitRule | undefined {
  if (rules.size === 0) return undefined;
  if (isInFlightBucket(bucket))
    return limit === "concurrency" ? findInFlightRule(rules, inFlightPattern(bucket)) : undefined;
  let found: LimitRule | undefined;
  for (const pattern of bucketPatterns(bucket)) {
    const rule = enabledRule(rules, pattern);
    if (rule === undefined) continue;
    if (limit === "concurrency" && rule.afterPause !== undefined) return rule;
    if (rule[limit] !== undefined || (limit !== "weight" && isUnlimitedRule(rule))) found ??= rule;
  }
  return found;
}

function enabledRule(rules: Rules, pattern: string): LimitRule | undefined {
  const rule = rules.get(pattern);
  return rule?.disabled === false ? rule : undefined;
}

/** Returns a bucket's key without the root prefix: "s", "s/a" or "s/a/b". */
export function bucketName(bucket: string): string {
  return bucket.slice(SCOPES_BUCKET.length + 1);
}

function bucketPatterns(bucket: string): string[] {
  const [, ...parts] = bucket.split("/");
  if (parts.length === 0) return [];
  if (!isHandlerBucket(bucket)) return matchingPatterns(parts);
  const [service, name] = parts;
  if (name === undefined) return [`${HANDLER_RULE_PREFIX}${service}/${ANY_PART}`];
  if (name === ANY_PART || parts.length >= HANDLER_BUCKET_DEPTH) return [];
  const named = name.startsWith(KEY_MARK) ? `${unescapeBucketPart(name.slice(1))}/${ANY_PART}` : name;
  return [`${HANDLER_RULE_PREFIX}${service}/${named}`];
}

/** Returns all matching patterns, most specific first: "s/a", "s/*", and then those that start with "*". */
function matchingPatterns([first = "", ...rest]: readonly string[]): string[] {
  const own = [first, ANY_PART];
  if (rest.length === 0) return own;
  const below = matchingPatterns(rest);
  return own.flatMap((part) => below.map((pattern) => `${part}/${pattern}`));
}

/** The rules for the key, the handler and the service of a call. */
function findHandlerRules({ limitRules }: Tables, { service, handler, key }: HandlerTarget) {
  const named = (name: string) => enabledRule(limitRules, `${HANDLER_RULE_PREFIX}${service}/${name}`);
  return [key === "" ? undefined : named(`${key}/${ANY_PART}`), named(handler), named(ANY_PART)] as const;
}

/** Returns true if the rule is enabled and needs its own bucket. A rule that only provides defaults for calls needs none. */
export function ruleNeedsBucket(rule: (RuleLimits & { readonly disabled: boolean }) | undefined): boolean {
  return rule?.disabled === false && (rule.concurrency ?? rule.rate ?? rule.weight) !== undefined;
}

/**
 * Returns the call's bucket under its service's bucket, according to the handler rules. A rule for the key replaces the rule
 * for the handler, unless the handler is paused.
 */
export function findHandlerBucket(tables: Tables, target: HandlerTarget): string | undefined {
  if (!tables.hasRulesFor(target.service)) return undefined;
  const [ofKey, ofHandler, ofService] = findHandlerRules(tables, target);
  const service = `${SERVICE_RULE_ROOT}/${target.service}`;
  if (ruleNeedsBucket(ofKey) && ofHandler?.concurrency !== 0)
    return `${service}/${KEY_MARK}${escapeBucketPart(target.key)}`;
  if (ruleNeedsBucket(ofHandler)) return `${service}/${target.handler}`;
  return ruleNeedsBucket(ofService) ? `${service}/${ANY_PART}` : undefined;
}

/** Returns every bucket that `findHandlerBucket` could return for a call under any rules. */
export function candidateBuckets({ service, handler, key }: HandlerTarget): string[] {
  const names = key === "" ? [ANY_PART, handler] : [ANY_PART, handler, KEY_MARK + escapeBucketPart(key)];
  return names.map((name) => `${SERVICE_RULE_ROOT}/${service}/${name}`);
}

/** Returns the bucket that contains all queues that a rule can affect. */
export function ruleRootBucket(pattern: string): string {
  if (pattern.startsWith(HANDLER_RULE_PREFIX))
    return `${SERVICE_RULE_ROOT}/${serviceOfLimitPattern(pattern)}`;
  const parts = [SCOPES_BUCKET, ...pattern.split("/"), ANY_PART];
  return parts.slice(0, parts.indexOf(ANY_PART)).join("/");
}

/** The bucket of a rule for a service, handler or key. */
export function bucketOfRule(pattern: string): string {
  const service = serviceOfLimitPattern(pattern);
  const name = pattern.slice(HANDLER_RULE_PREFIX.length + service.length + 1);
  if (name === ANY_PART) return `${SERVICE_RULE_ROOT}/${service}`;
  const isOfKey = name.endsWith(`/${ANY_PART}`);
  return `${SERVICE_RULE_ROOT}/${service}/${isOfKey ? KEY_MARK + escapeBucketPart(name.slice(0, -2)) : name}`;
}

/** The rules that match a call, the most specific first: key, handler, service, then limit key and scope. */
function rulesOfCall(tables: Tables, target: HandlerTarget): LimitRule[] {
  const { scope, limitKey, service } = target;
  const parts = scope === undefined ? [] : [scope, ...(limitKey?.split("/") ?? [])];
  const patterns = parts.flatMap((_, cut) => matchingPatterns(parts.slice(0, parts.length - cut)));
  return [
    ...(tables.hasRulesFor(service) ? findHandlerRules(tables, target) : []),
    ...patterns.map((pattern) => enabledRule(tables.limitRules, pattern)),
  ].filter((rule) => rule !== undefined);
}

/** Returns the options of a new call: its own options, with defaults from its rules. */
export function resolveQueueOptions(
  tables: Tables,
  target: HandlerTarget,
  own: Queueing | undefined,
): Queueing | undefined {
  if (!tables.limits.hasQueueing) return own;
  let queueing = own;
  for (const rule of rulesOfCall(tables, target))
    if (rule.queueing !== undefined) queueing = { ...rule.queueing, ...queueing };
  return queueing;
}

export function isInFlightBucket(bucket: string | undefined): boolean {
  return bucket?.startsWith(IN_FLIGHT_PREFIX) === true;
}

export function inFlightLimitBucket(pattern: string): string {
  return `${SERVICE_RULE_ROOT}/${inFlightLimitName(pattern)}`;
}

/** The inverse of `inFlightLimitBucket`. Returns undefined for any other bucket, including its descendants. */
export function inFlightPattern(bucket: string): string | undefined {
  if (!isInFlightBucket(bucket) || bucket.includes("/", IN_FLIGHT_PREFIX.length)) return undefined;
  return unescapeBucketPart(bucket.slice(IN_FLIGHT_PREFIX.length));
}

function findInFlightRule(rules: Rules, pattern: string | undefined): LimitRule | undefined {
  const rule = pattern === undefined ? undefined : enabledRule(rules, pattern);
  return rule?.inFlight === undefined ? undefined : rule;
}

/** Returns the slot bucket of a handler that has an in-flight limit. No other rule overrides that limit. */
export function findInFlightSlotBucket(
  tables: Tables,
  { service, handler }: HandlerTarget,
): string | undefined {
  if (!tables.limits.hasInFlight) return undefined;
  const rule = findInFlightRule(tables.limitRules, `${HANDLER_RULE_PREFIX}${service}/${handler}`);
  return rule && `${inFlightLimitBucket(rule.pattern)}/${ANY_PART}`;
}
