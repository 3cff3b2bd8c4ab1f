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

export function inFlightBucket(pattern: string): string {
  return IN_FLIGHT + pattern.replace(":", "%003a").replace("/", "%002f");
}

export function inFlightRules({ limitRules }: ModelState): LimitRule[] {
  return [...limitRules.values()].filter(({ disabled, inFlight }) => !disabled && inFlight !== undefined);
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
  if (top === SERVICES) {
    const [service, name] = parts;
    const wanted = name === undefined ? "*" : name.startsWith("=") ? `${name.slice(1)}/*` : name;
    return name === "*" ? [] : inForce.filter(({ pattern }) => pattern === `handler:${service}/${wanted}`);
  }
  const matching = inForce.filter(({ pattern }) => {
    const wanted = pattern.split("/");
    const isMatch = wanted.every((part, index) => part === "*" || part === parts[index]);
    return isMatch && wanted.length === parts.length;
  });
  const generality = ({ pattern }: LimitRule): string => pattern.replaceAll(/[^*/]+/g, "!");
  return matching.sort((a, b) => (generality(a) < generality(b) ? -1 : 1));
}

/**
 * Returns the effective limits of a bucket. Each limit comes from the most specific rule that sets it. If a rule is
 * "unlimited" or sets nothing, the concurrency and rate limits of less specific rules are ignored. An operator's pause
 * applies regardless of the more specific rules.
 */
export function limitsOf(state: ModelState, bucket: string) {
  if (bucket.startsWith(IN_FLIGHT)) {
    const rule = inFlightRules(state).find(({ pattern }) => inFlightBucket(pattern) === bucket);
    const isCounting = rule !== undefined && state.pendingCounts.has(rule.pattern);
    return { concurrency: isCounting ? 0 : (rule?.inFlight ?? Infinity), rate: undefined, weight: 1 };
  }
  const rules = rulesOf(state, bucket);
  const lifts = rules.findIndex(
    ({ unlimited, concurrency, rate, weight, queueing }) =>
      unlimited === true || [concurrency, rate, weight, queueing].every((each) => each === undefined),
  );
  const limiting = lifts < 0 ? rules : rules.slice(0, lifts);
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
