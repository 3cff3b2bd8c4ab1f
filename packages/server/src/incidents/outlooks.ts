/** Describes what will happen to failing calls if no operator intervenes. */

import { countNoun, DAY, formatIncidentTime } from "@holdfast/protocol";

import { isPaused } from "./actions.ts";
import type { HandlerName } from "./finding.ts";
import type { StoppedCall } from "./stopped-rows.ts";
import type { InvocationScan } from "./survey.ts";

export function describeForecast(
  { engine, now }: InvocationScan,
  handler: HandlerName,
  calls: readonly StoppedCall[],
): string {
  const retries = isPaused(engine.tables, handler) ? pauseForecast(calls) : retryForecast(calls, now);
  const isDropping = calls.some(({ dropped }) => dropped > 0);
  return isDropping ? `${retries}. New calls are dropped until the active singleton call completes` : retries;
}

function pauseForecast(calls: readonly StoppedCall[]): string {
  const paused = calls.filter(({ pause }) => pause !== undefined).length;
  if (paused === 0) return "The handler is paused. Retries continue when the pause ends";
  const separately = `${countNoun(paused, "call is", "calls are")} also paused individually, and must be resumed separately`;
  return `The handler is paused. ${separately}${paused < calls.length ? ". The others are retried when the pause ends" : ""}`;
}

function retryForecast(calls: readonly StoppedCall[], now: number): string {
  const paused = calls.filter(({ pause }) => pause !== undefined).length;
  if (paused === calls.length) return "A paused call is not retried until you resume it";
  const already = paused === 0 ? "" : `. ${countNoun(paused, "call is", "calls are")} already paused`;
  const ends = calls.flatMap(({ end }) => end ?? []).toSorted((a, b) => a.at - b.at);
  const [first, last] = [ends[0], ends.at(-1)];
  if (first === undefined || last === undefined)
    return `Retries continue according to the step's retry policy or the error's retryAfter${nextRetryOf(calls, now)}${already}`;
  if (last.at - now > 365 * DAY) return `Retries continue indefinitely${already}`;
  const [from, to] = [formatIncidentTime(first.at), formatIncidentTime(last.at)];
  const when = from === to ? `at about ${from}` : `between ${from} and ${to}`;
  const then =
    first.how === "pause"
      ? `is then paused${calls.some((one) => one.isLostInPause) ? "" : ", so no work is lost"}`
      : "then fails permanently, without running its undo steps";
  return `Retries run out ${when}. ${calls.length === 1 ? "The" : "Each"} call ${then}${already}`;
}

function nextRetryOf(calls: readonly StoppedCall[], now: number): string {
  const next = Math.min(...calls.map(({ nextRetryAt }) => (nextRetryAt > now ? nextRetryAt : Infinity)));
  return next === Infinity ? "" : `. The next attempt is at ${formatIncidentTime(next)}`;
}
