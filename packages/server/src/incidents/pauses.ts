/**
 * Finds paused services, handlers, keys and scopes. A pause is considered intentional until it has held calls for so long
 * that it may have been forgotten.
 */

import type { LimitRule } from "@holdfast/engine";
import { counted, DAY, HOUR, sentenceTime, shownPattern } from "@holdfast/protocol";

import { openAction, optionWords } from "./actions.ts";
import { pageOf, short, worstFirst, type Finding } from "./finding.ts";
import { tagsOf, type Survey } from "./survey.ts";
import type { Waiting } from "./waiting-calls.ts";

const PAUSES_MAX = 20;
/** A pause needs attention once it has held a call for `HELD_MS`, or has been rejecting calls for `REJECTED_MS`. */
const HELD_MS = HOUR;
const REJECTED_MS = DAY;

export async function findPauses(survey: Survey, waiting: readonly Waiting[]): Promise<Finding[]> {
  const held = Map.groupBy(waiting, ({ pause }) => pause);
  const rules = [...survey.engine.tables.limitRules.values()]
    .filter(({ concurrency, disabled }) => concurrency === 0 && !disabled)
    .toSorted(
      (a, b) => Number(held.has(b.pattern)) - Number(held.has(a.pattern)) || a.modifiedAt - b.modifiedAt,
    )
    .slice(0, PAUSES_MAX);
  const findings: Finding[] = [];
  for (const rule of rules) findings.push(await findingOf(survey, rule, held.get(rule.pattern) ?? []));
  return findings.toSorted(worstFirst);
}

async function findingOf(survey: Survey, rule: LimitRule, held: readonly Waiting[]): Promise<Finding> {
  const { pattern, description, modifiedAt, refuse } = rule;
  const { now } = survey;
  const name = shownPattern(pattern);
  const isScope = name === pattern;
  const [service = "", handler, ofKey] = name.split("/");
  // The store has no counts by scope or key, so scope and key pauses are counted from the sampled calls.
  const isCounted = !isScope && ofKey === undefined;
  const stored = survey.count(
    (group) =>
      isCounted &&
      group.status === "ready" &&
      group.service === service &&
      (handler === "*" || group.handler === handler),
  );
  const ready = held.filter(({ status }) => status === "ready");
  const { behind, queued, calls: withBlocked } = await survey.hit(ready, {});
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
    title: `${isScope ? "Scope " : ""}${short(target)} has been paused since ${sentenceTime(modifiedAt)}`,
    ...(calls === 0
      ? {}
      : {
          impact: `${isCounted ? "" : "At least "}${counted(calls, "call is", "calls are")} waiting${behind}`,
        }),
    ...(description === "" ? {} : { cause: short(description) }),
    outlook:
      refuse === true
        ? "Callers receive HTTP 503 until you end the pause"
        : "Calls are queued until you end the pause. Calls that have an expiry may expire first",
    calls: calls + withBlocked - ready.length,
    callIds: held.map(({ id }) => id),
    tags: tagsOf(held, { status: "ready,queued" }),
    actions: [
      {
        ...openAction(
          "End the pause",
          pageOf(["limits"]),
          "services",
          "resume",
          ...(isScope ? optionWords({ scope: name }) : [target]),
        ),
        caution:
          "The waiting calls will start. If the problem that led to the pause is not fixed, they can fail permanently.",
      },
    ],
  };
}
