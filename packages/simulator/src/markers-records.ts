/**
 * Markers that are detected in the durable records. They cover situations that depend on faults and timing, and show that
 * each kind of operator action took effect. Coverage of the state machine's other rules is verified with seeded bugs
 * instead.
 */

import { OPERATOR_RECORD_KINDS, timerDueAt, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { AppliedRecord } from "./invariants/durable-state.ts";
import { findEndMessage } from "./invariants/entries.ts";

/** How late a timer must fire to count as a catch-up. */
const LATE_MS = 5_000;

/** Returns true if a record reaches a marker. `tables` is the state after the record. */
export type MarkerPredicate = (step: AppliedRecord, tables: Tables) => boolean;

function isLoss(code: string): MarkerPredicate {
  return ({ record: { body }, outcome }) => body.kind === "attempt-lost" && outcome.ok && body.code === code;
}

function isRejection(code: string): MarkerPredicate {
  return ({ outcome }) => !outcome.ok && outcome.code === code;
}

function acceptanceOf(kind: (typeof OPERATOR_RECORD_KINDS)[number]): [string, MarkerPredicate] {
  return [
    `operator: ${kind} was accepted`,
    ({ record: { body }, outcome }) =>
      body.kind === (kind === "restart" ? "restart-slice" : kind) && outcome.ok,
  ];
}

/** An answer needs a question, which only the steps of the "commits" theme ask. */
export const COMMIT_MARKERS = Object.fromEntries([acceptanceOf("resolve-commit")]);

export const RECORD_MARKERS: Readonly<Record<string, MarkerPredicate>> = {
  "attempt: a record from a stale attempt was rejected": isRejection("stale-attempt"),
  "attempt: lost because the engine was restarted": isLoss("engine-restarted"),
  "attempt: lost because the connection failed": isLoss("connection-lost"),
  "attempt: lost because the deployment was unavailable": isLoss("deployment-unavailable"),
  "attempt: aborted after the abort timeout": isLoss("abort-timeout"),
  "attempt: failed with a journal mismatch": ({ record: { body } }, { invocations }) =>
    body.kind === "attempt-messages" && invocations.get(body.id)?.lastFailure?.code === "journal-mismatch",
  "suspension: an awaited notification had already arrived": ({ record: { body }, effects }) =>
    body.kind === "attempt-messages" &&
    findEndMessage(body)?.type === MessageType.Suspension &&
    effects.some((effect) => effect.kind === "start-attempt" && effect.id === body.id),
  "timer: fired long after it was due": ({ record: { body, at } }) =>
    body.kind === "timers-fired" && body.keys.some((key) => at - timerDueAt(key) > LATE_MS),
  "lock: the queue was full": isRejection("overloaded"),
  "retention: removed an invocation": ({ record: { body }, removed }) =>
    body.kind === "expire" && removed.length > 0,
  "operator: changed state": ({ record: { body }, outcome }) => body.kind === "patch-state" && outcome.ok,
  ...Object.fromEntries(OPERATOR_RECORD_KINDS.filter((kind) => kind !== "resolve-commit").map(acceptanceOf)),
};
