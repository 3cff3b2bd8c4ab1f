/**
 * Concurrency limits, and which invocation is next (docs/decisions/engine-limit-buckets.md; docs/glossary.md "limit bucket", "limit
 * rule", "ready"). There are no counters: running and waiting invocations are counted each time. Only the time of each queue's
 * last turn is stored, because queues take turns: first scopes and limit keys, then invocations that have begun and those that
 * have not. Within a queue the order of arrival counts.
 */

import type { LimitRule, LimitRuleChange, RecordBody } from "@holdfast/engine";

import { Refused, type ModelInvocation, type ModelState } from "./model-state.ts";

type Flow = { readonly scope?: string; readonly limitKey?: string };
/** By pattern. `concurrency`: any number, where there is none. */
type LimitRules = ReadonlyMap<string, Pick<LimitRule, "concurrency" | "disabled">>;
type ChangeLimitRules = Extract<RecordBody, { readonly kind: "change-limit-rules" }>;

/** "s", "s/a" and "s/a/b", for the limit key "a/b" in the scope "s". None without a scope. */
export function bucketsOf({ scope, limitKey }: Flow): string[] {
  if (scope === undefined) return [];
  const parts = limitKey === undefined ? [scope] : [scope, ...limitKey.split("/")];
  return parts.map((_part, index) => parts.slice(0, index + 1).join("/"));
}

/** Invocations that are running, or will be again in a moment. */
export function takesSlot({ target, status, isRetriedSoon }: ModelInvocation): boolean {
  return target.scope !== undefined && (status === "running" || (status === "backing-off" && isRetriedSoon));
}

export function isReady({ status }: ModelInvocation): boolean {
  return status === "ready";
}

export function countIn(
  state: ModelState,
  bucket: string,
  isCounted: (invocation: ModelInvocation) => boolean,
): number {
  const all = [...state.invocations.values()].filter(isCounted);
  return all.filter(({ target }) => bucketsOf(target).includes(bucket)).length;
}

/** Returns the limit of a bucket. If several rules match, they are compared part by part, and a name wins over "*". */
function limitOf(rules: LimitRules, bucket: string): number {
  const parts = bucket.split("/");
  const matching = [...rules].filter(([pattern, { disabled }]) => {
    const wanted = pattern.split("/");
    const isMatch = wanted.every((part, index) => part === "*" || part === parts[index]);
    return !disabled && isMatch && wanted.length === parts.length;
  });
  const generality = (pattern: string): string => pattern.replaceAll(/[^*/]+/g, "!");
  const [first] = matching.sort(([a], [b]) => (generality(a) < generality(b) ? -1 : 1));
  return first?.[1].concurrency ?? Number.POSITIVE_INFINITY;
}

function isSlotFree(state: ModelState, { target }: ModelInvocation): boolean {
  return bucketsOf(target).every(
    (bucket) => countIn(state, bucket, takesSlot) < limitOf(state.limitRules, bucket),
  );
}

/** Whether it can have an attempt now. One that is still running goes on where it is. Otherwise it waits for its turn. */
export function findsSlot(state: ModelState, invocation: ModelInvocation): boolean {
  if (takesSlot(invocation) || isSlotFree(state, invocation)) return true;
  state.turnsTaken += 1;
  const others = readyIn(state).flatMap(({ target }) => placesOf(target));
  for (const place of placesOf(invocation.target))
    if (!others.includes(place)) state.lastTurns.set(place, state.turnsTaken);
  invocation.readySince = state.turnsTaken;
  invocation.status = "ready";
  return false;
}

/** Notes the turn of each place that the invocation waited in. Places whose last turn is longer ago come first. */
export function haveTurn(state: ModelState, { target }: ModelInvocation): void {
  state.turnsTaken += 1;
  for (const place of placesOf(target)) state.lastTurns.set(place, state.turnsTaken);
}

/** Where turns are taken: the buckets, and in the last of them those that have nothing further in their limit key. */
function placesOf(target: Flow): string[] {
  const buckets = bucketsOf(target);
  return [...buckets, `${buckets.at(-1)}/`];
}

function readyIn(state: ModelState): ModelInvocation[] {
  return [...state.invocations.values()].filter(isReady);
}

/** Returns the invocation that can run now and whose turn is first. */
export function nextOf(state: ModelState): ModelInvocation | undefined {
  const able = readyIn(state).filter((invocation) => isSlotFree(state, invocation));
  return able.sort((a, b) => compareTurns(turnOf(state, a), turnOf(state, b)))[0];
}

/** The smaller comes first, number by number. */
function turnOf(state: ModelState, { target, attempt, readySince }: ModelInvocation): number[] {
  const turns = placesOf(target).map((place) => state.lastTurns.get(place) ?? 0);
  return [...turns, attempt > 0 ? 0 : 1, readySince];
}

function compareTurns(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((turn, index) => turn !== b[index]);
  return (a[at] ?? 0) - (b[at] ?? 0);
}

/** Applies all changes or none. A rule that stays the same keeps its version. No version is ever used again. */
export function changeLimitRules(state: ModelState, { changes }: ChangeLimitRules) {
  for (const { pattern, expectedVersion } of changes) {
    const version = state.limitRules.get(pattern)?.version ?? 0;
    if (expectedVersion !== -1 && expectedVersion !== version) throw new Refused("limit-rule-conflict");
  }
  state.limitChanges += 1;
  return { rules: changes.flatMap((change) => changeRule(state, change) ?? []) };
}

/** Returns the changed rule, or the deleted one. */
function changeRule(state: ModelState, { pattern, rule }: LimitRuleChange): LimitRule | undefined {
  const before = state.limitRules.get(pattern);
  if (rule === undefined) {
    state.limitRules.delete(pattern);
    return before;
  }
  const isSame = before?.concurrency === rule.concurrency && before?.disabled === rule.disabled;
  const changed = { version: state.limitChanges, modifiedAt: state.now };
  const { version, modifiedAt } = (isSame ? before : undefined) ?? changed;
  const after = { pattern, ...rule, version, modifiedAt };
  state.limitRules.set(pattern, after);
  return after;
}
