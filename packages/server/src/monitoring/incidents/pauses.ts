/**
 * Finds paused services, handlers, keys and scopes. A pause is considered intentional until it has held calls for so long
 * that it may have been forgotten.
 */

import type { LimitRule } from "@holdfast/engine";
import { countNoun, DAY, HOUR, formatIncidentTime, formatLimitPattern } from "@holdfast/protocol";

import { consoleHref, shortenText, compareBySeverity, type Finding } from "./finding.ts";
import { affectedTags, type InvocationScan } from "./invocation-scan.ts";
import { suggestPage, toCliArguments } from "./suggested-actions.ts";
import type { WaitingCall } from "./waiting-calls.ts";

const PAUSES_MAX = 20;
/** A pause needs attention once it has held a call for `HELD_MS`, or has been rejecting calls for `REJECTED_MS`. */
const HELD_MS = HOUR;
const REJECTED_MS = DAY;

export async function findPauseIncidents(
  scan: InvocationScan,
  waiting: readonly WaitingCall[],
): Promise<Finding[]> {
  const held = Map.groupBy(waiting, ({ pause }) => pause);
  const rules = [...scan.engine.tables.limitRules.values()]
    .filter(({ concurrency, disabled }) => concurrency === 0 && !disabled)
    .toSorted(
      (a, b) => Number(held.has(b.pattern)) - Number(held.has(a.pattern)) || a.modifiedAt - b.modifiedAt,
    )
    .slice(0, PAUSES_MAX);
  const findings: Finding[] = [];
  for (const rule of rules) findings.push(await findingOf(scan, rule, held.get(rule.pattern) ?? []));
  return findings.toSorted(compareBySeverity);
}

async function findingOf(
  scan: InvocationScan,
  rule: LimitRule,
  held: readonly WaitingCall[],
): Promise<Finding> {
  const { pattern, description, modifiedAt, refuse } = rule;
  const { now } = scan;
  const name = formatLimitPattern(pattern);
  const isScope = name === pattern;
  const [service = "", handler, ofKey] = name.split("/");
  // The store has no counts by scope or key, so scope and key pauses are counted from the sampled calls.
  const isCounted = !isScope && ofKey === undefined;
  const stored = scan.count(
    (group) =>
      isCounted &&
      group.status === "ready" &&
      group.service === service &&
      (handler === "*" || group.handler === handler),
  );
  const ready = held.filter(({ status }) => status === "ready");
  const { behind, queued, calls: withBlocked } = await scan.impactOf(ready, {});
  // Avoid counting calls twice. The `behind` text already includes the paused calls that are queued behind the ready ones.
  const calls = Math.max(stored, queued > 0 ? ready.length : held.length);
  const isForgotten =
    now - Math.max(modifiedAt, held[0]?.since ?? now) >= HELD_MS ||
    (refuse === true && now - modifiedAt >= REJECTED_MS);
  const target = handler === "*" && !isScope ? service : name;
  return {
    identity: `pause ${pattern}`,
    kind: "pause",
    severity: isForgotten ? "ticket" : "note",
    ...(isScope ? {} : { service }),
    since: modifiedAt,
    title: `${isScope ? "Scope " : ""}${shortenText(target)} has been paused since ${formatIncidentTime(modifiedAt)}`,
    ...(calls === 0
      ? {}
      : {
          impact: `${isCounted ? "" : "At least "}${countNoun(calls, "call is", "calls are")} waiting${behind}`,
        }),
    ...(description === "" ? {} : { cause: shortenText(description) }),
    outlook:
      refuse === true
        ? "Callers receive HTTP 503 until you end the pause"
        : "Calls are queued until you end the pause. Calls that have an expiry may expire first",
    calls: calls + withBlocked - ready.length,
    callIds: held.map(({ id }) => id),
    tags: affectedTags(held, { status: "ready,queued" }),
    actions: [
      {
        ...suggestPage(
          "End the pause",
          consoleHref(["limits"]),
          "services",
          "resume",
          ...(isScope ? toCliArguments({ scope: name }) : [target]),
        ),
        caution:
          "The waiting calls will start. If the problem that led to the pause is not fixed, they can fail permanently.",
      },
    ],
  };
}
