/**
 * A restart sees the same events as its original, but an event that arrived after an undone step had started may be a response to
 * that step. The planner stores those periods with the operator's answers. The invocations that the restart starts inherit them,
 * because a wait with `lookBack` can reach the same events.
 */
import type { InvocationExtras } from "../../invocation-extras.ts";
import type { UndoneEventPeriod, UndoneEvents } from "../../restart-inheritance.ts";
import type { Invocation } from "../../rows.ts";
import { setExtras, type Rejection } from "../core/apply-context.ts";

type Periods = UndoneEvents["periods"];

export type UnconfirmedEvent = Pick<UndoneEventPeriod, "labels"> & { readonly arrivedAt: number };

export const EVENT_UNCONFIRMED = "event-unconfirmed";

export function setUndoneEvents(row: Invocation, undoneEvents: UndoneEvents): void {
  setExtras(row, { undoneEvents });
}

export function withCallerUndoneEvents(
  { extras: own }: Readonly<Invocation>,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  return own?.undoneEvents === undefined ? extras : { ...extras, undoneEvents: own.undoneEvents };
}

/** Returns a period in which waits skip the event. That answer takes precedence where periods overlap. */
export function skippedPeriod(
  periods: Periods,
  event: string,
  position: number,
): UndoneEventPeriod | undefined {
  return periods.find((period) => contains(period, position) && period.rerun.includes(event));
}

/** Returns a period in which an event that is not skipped lacks an answer. */
export function unansweredPeriod(
  periods: Periods,
  event: string,
  position: number,
): UndoneEventPeriod | undefined {
  return periods.findLast((period) => contains(period, position) && !period.keep.includes(event));
}

function contains({ after, until }: UndoneEventPeriod, position: number): boolean {
  return position > after && position <= until;
}

/** A period keeps an answer that it already has, because the handler may have acted on it. */
export function withEventAnswer(periods: Periods, event: string, answer: "keep" | "rerun"): Periods {
  return periods.map((period) =>
    period.keep.includes(event) || period.rerun.includes(event)
      ? period
      : { ...period, [answer]: [...period[answer], event] },
  );
}

/** Stores the question, and returns the rejection that pauses the invocation. The next attempt issues the wait again. */
export function askAboutEvent(
  row: Invocation,
  event: string,
  { labels, arrivedAt }: UnconfirmedEvent,
): Rejection {
  setExtras(row, { eventQuestion: { event, labels, attempt: row.attempt } });
  const message = `The event "${event}" arrived at ${new Date(arrivedAt).toISOString()}, and may be a response to undone work (${labels.join(", ")}). To use it or to wait for a new one, run holdfast repair`;
  return { code: EVENT_UNCONFIRMED, message };
}

/** Returns the question that has paused the invocation, if any. */
export function openEventQuestion({
  status,
  attempt,
  extras,
}: Readonly<Invocation>): InvocationExtras["eventQuestion"] {
  const question = extras?.eventQuestion;
  return status === "paused" && question?.attempt === attempt ? question : undefined;
}

export function storeEventAnswer(row: Invocation, event: string, answer: "keep" | "rerun"): void {
  const periods = withEventAnswer(row.extras?.undoneEvents?.periods ?? [], event, answer);
  setExtras(row, { undoneEvents: { periods, asks: true }, eventQuestion: undefined });
}
