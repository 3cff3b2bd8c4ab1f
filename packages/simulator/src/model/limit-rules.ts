/**
 * Models which limit rules apply to a call, and how rules are changed (docs/guides/flow-control.md). Buckets have the same names as the
 * product's rows.
 */

import type { LimitRule, LimitRuleChange, RecordBody, HandlerTarget } from "@holdfast/engine";
import type { Queueing } from "@holdfast/protocol";

import { textOf } from "./formatting.ts";
import { Refused, type ModelState } from "./model-state.ts";

type Flow = { readonly scope?: string; readonly limitKey?: string };
type ChangeLimitRules = Extract<RecordBody, { readonly kind: "change-limit-rules" }>;

export const SCOPES = "lanes";
export const SERVICES = "shares";
export const IN_FLIGHT = `${SERVICES}/~`;

/** Returns the bucket of the in-flight limit for a handler rule's pattern, or for a scope and its limit key. */
export function inFlightBucket(subject: string): string {
  return IN_FLIGHT + subject.replaceAll(/[:/*]/g, (mark) => `%00${mark.charCodeAt(0).toString(16)}`);
}

function subjectOf(bucket: string): string {
  return bucket
    .slice(IN_FLIGHT.length)
    .replaceAll("%003a", ":")
    .replaceAll("%002f", "/")
    .replaceAll("%002a", "*");
}

function matches(pattern: string, subject: string): boolean {
  if (subject.startsWith("handler:")) return pattern === subject;
  const [expected, parts] = [pattern.split("/"), subject.split("/")];
  return (
    expected.length === parts.length && expected.every((part, index) => part === "*" || part === parts[index])
  );
}

function liftsLimits({ unlimited, concurrency, inFlight, rate, weight, queueing }: LimitRule): boolean {
  return (
    unlimited === true || [concurrency, inFlight, rate, weight, queueing].every((each) => each === undefined)
  );
}

/** All handler rules of a service are counted together. */
function countedPattern(pattern: string): string {
  return pattern.replace(/^(handler:[^/]+).*/s, "$1");
}

/** Requests a count for each rule that has begun or ceased to set or lift an in-flight limit. */
export function requestCounts(state: ModelState, before: ReadonlyMap<string, LimitRule>): void {
  const after = state.limitRules;
  const sets = (rule?: LimitRule): boolean => rule?.disabled === false && rule.inFlight !== undefined;
  const lifts = (rule?: LimitRule): boolean => rule?.disabled === false && liftsLimits(rule);
  if (![...after.values()].some(sets)) return;
  for (const pattern of [...before.keys(), ...after.keys()])
    if ([sets, lifts].some((does) => does(before.get(pattern)) !== does(after.get(pattern))))
      state.pendingCounts.set(countedPattern(pattern), state.limitChanges);
}

/** For "a/b/c/d", returns "a/b", "a/b/c" and "a/b/c/d". The top level is omitted because it has no limit. */
export function prefixes(name: string | undefined): string[] {
  const parts = name?.split("/") ?? [];
  return parts.slice(1).map((_part, index) => parts.slice(0, index + 2).join("/"));
}

/**
 * For the limit key "a/b" in the scope "s", returns the buckets of "s", "s/a" and "s/a/b". Returns an empty list if there is
 * no scope.
 */
export function scopeBuckets({ scope, limitKey }: Flow): string[] {
  if (scope === undefined) return [];
  return prefixes([SCOPES, scope, ...(limitKey === undefined ? [] : [limitKey])].join("/"));
}

/**
 * Returns the rules that match a bucket, most specific first. Patterns are compared part by part, and a name is more
 * specific than "*".
 */
function rulesOf({ limitRules }: ModelState, bucket: string): LimitRule[] {
  const [top, ...parts] = bucket.split("/");
  const inForce = [...limitRules.values()].filter(({ disabled }) => !disabled);
  const isInFlight = bucket.startsWith(IN_FLIGHT);
  if (isInFlight && parts.length > 1) return [];
  if (top === SERVICES && !isInFlight) {
    const [service, name] = parts;
    const wanted = name === undefined ? "*" : name.startsWith("=") ? `${name.slice(1)}/*` : name;
    return name === "*" ? [] : inForce.filter(({ pattern }) => pattern === `handler:${service}/${wanted}`);
  }
  const subject = isInFlight ? subjectOf(bucket) : parts.join("/");
  const matching = inForce.filter(({ pattern }) => matches(pattern, subject));
  const generality = ({ pattern }: LimitRule): string => pattern.replaceAll(/[^*/]+/g, "!");
  return matching.sort((a, b) => (generality(a) < generality(b) ? -1 : 1));
}

/**
 * Returns the effective limits of a bucket. Each limit comes from the most specific rule that sets it. If a rule is
 * "unlimited" or sets nothing, the concurrency and rate limits of less specific rules are ignored. An operator's pause
 * applies regardless of the more specific rules.
 */
export function limitsOf(state: ModelState, bucket: string) {
  const rules = rulesOf(state, bucket);
  const lifts = rules.findIndex(liftsLimits);
  const limiting = lifts < 0 ? rules : rules.slice(0, lifts);
  if (bucket.startsWith(IN_FLIGHT)) {
    const limit = limiting.find((rule) => rule.inFlight !== undefined)?.inFlight ?? Infinity;
    const subject = countedPattern(subjectOf(bucket));
    const isCounting =
      limit < Infinity && [...state.pendingCounts.keys()].some((each) => matches(each, subject));
    return { concurrency: isCounting ? 0 : limit, rate: undefined, weight: 1 };
  }
  const isPaused = rules.some(({ afterPause }) => afterPause !== undefined);
  const slots = limiting.find((rule) => rule.concurrency !== undefined)?.concurrency ?? Infinity;
  return {
    concurrency: isPaused ? 0 : slots,
    rate: limiting.find((rule) => rule.rate !== undefined)?.rate,
    weight: rules.find((rule) => rule.weight !== undefined)?.weight ?? 1,
  };
}

/** Returns a call's most specific bucket under the handler rules, or undefined if none of those rules sets a limit. */
export function handlerBucketFor(
  state: ModelState,
  { service, handler, key }: HandlerTarget,
): string | undefined {
  const limiting = (bucket: string) =>
    rulesOf(state, bucket).find((rule) =>
      [rule.concurrency, rule.rate, rule.weight].some((each) => each !== undefined),
    );
  const top = `${SERVICES}/${service}`;
  const ofHandler = limiting(`${top}/${handler}`);
  if (key !== "" && limiting(`${top}/=${key}`) !== undefined && ofHandler?.concurrency !== 0)
    return `${top}/=${key}`;
  if (ofHandler !== undefined) return `${top}/${handler}`;
  return limiting(top) === undefined ? undefined : `${top}/*`;
}

/**
 * Returns the queueing options of a call. Each option comes from the call itself, or else from the most specific rule that
 * sets it.
 */
export function queueingFor(state: ModelState, target: HandlerTarget, own: Queueing | undefined): Queueing {
  const top = `${SERVICES}/${target.service}`;
  const buckets = [...scopeBuckets(target), top, `${top}/${target.handler}`, `${top}/=${target.key}`];
  const rules = buckets.flatMap((bucket) => rulesOf(state, bucket).reverse());
  return Object.assign({}, ...rules.map(({ queueing }) => queueing), own) as Queueing;
}

/** Rejects the whole record if any change expects a different version of its rule. */
export function requireVersions(state: ModelState, { changes }: ChangeLimitRules): void {
  for (const { pattern, expectedVersion } of changes) {
    const version = state.limitRules.get(pattern)?.version ?? 0;
    if (expectedVersion !== -1 && expectedVersion !== version) throw new Refused("limit-rule-conflict");
  }
}

/**
 * Applies one change and returns the updated or deleted rule. An unchanged rule keeps its version. Versions are never
 * reused.
 */
export function changeRule(state: ModelState, { pattern, rule }: LimitRuleChange): LimitRule | undefined {
  const before = state.limitRules.get(pattern);
  if (rule === undefined) {
    state.limitRules.delete(pattern);
    return before;
  }
  const said = (each: object | undefined): string =>
    textOf({ ...each, pattern: 0, description: 0, version: 0, modifiedAt: 0 });
  const changed = { version: state.limitChanges, modifiedAt: state.now };
  const { version, modifiedAt } = (said(before) === said(rule) ? before : undefined) ?? changed;
  const after = { pattern, ...rule, version, modifiedAt };
  state.limitRules.set(pattern, after);
  return after;
}
