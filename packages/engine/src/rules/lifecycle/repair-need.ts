/**
 * Defines the failures that need repair: those to which no exclusion applies. Incidents, rollbacks and bulk restarts use this
 * definition. See docs/operations/repair.md#which-failures-need-repair.
 */
import { failureHasStepOutcome } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { EXPIRED_EVENT_PREFIX, topicKey } from "../../tables/event-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import { endingOf, isStopEnding, type StopEnding } from "../core/endings.ts";
import { replacementOf, hasNewerDebouncedCall } from "../dispatch/call-groups.ts";
import { cancellingEvent } from "../events/cancel-on-filters.ts";
import {
  findSuccessorRestartId,
  findSupersedingRestartId,
  firstOfRestarts,
  latestRestartId,
  newestContinuation,
} from "../restarts/restart-chain.ts";
import { hasUnreportedCleanupFailure } from "../restarts/unhandled-failures.ts";

/** The exclusions for which the recorded facts do not decide whether a restart is right. */
const UNDECIDED = [
  "abandoned",
  "attached",
  "debounced",
  "maybe-replaced",
  "original-overtaken",
  "restarted-again",
] as const;

/**
 * A reason not to restart an invocation. `by` is the name of an event, or the ID of an invocation.
 *
 * - `cancel-event`: a `cancelOn` event arrived too late to cancel it.
 * - `handled`: a caller received the failure, so the caller's own outcome decides.
 * - `abandoned`: its caller stopped waiting, and may have used a fallback.
 * - `attached`: it is a send, and a handler that attached to it may have used a fallback.
 * - `debounced`: a newer debounced call has followed it. A restart may overwrite that call's work, or complete its own.
 * - `maybe-replaced`: it failed before replacements were recorded.
 * - `original-overtaken`: it is the failure handler of work that is no longer wanted, but it may be needed as cleanup.
 * - `restarted-again`: it is a restart, and another restart of the same original may have done the work.
 * - `original-restarted`: it is a failure handler, and would report a failure that no longer holds.
 */
export type RepairExclusion = {
  readonly kind: StopEnding | "cancel-event" | "handled" | "original-restarted" | (typeof UNDECIDED)[number];
  readonly by?: string;
};

export function repairExclusions(tables: Tables, row: Readonly<Invocation>): RepairExclusion[] {
  const ending = endingOf(row);
  const wasCancelled = row.cancelledInAttempt > 0 && row.extras?.cancelReason === undefined;
  const kind = isStopEnding(ending) ? ending : wasCancelled ? "cancelled" : undefined;
  const stop: RepairExclusion | undefined = kind && { kind };
  const others =
    row.result?.kind === "failure"
      ? [
          newerRestart(tables, row),
          overtakingStop(tables, row),
          callerExclusion(row),
          possibleReplacement(tables, row),
          failureHandlerExclusion(tables, row),
        ]
      : [];
  return [stop, ...others].filter((each) => each !== undefined);
}

/** Returns true if an incident lists the invocation: it needs repair, or only an operator can tell what it needs. */
export function needsAttention(tables: Tables, row: Readonly<Invocation>): boolean {
  if (row.extras?.isUnhandledFailure !== true) return false;
  // Beyond a point of no return, a stop leaves work half done.
  const hasFailedStep = row.result?.kind === "failure" && failureHasStepOutcome(row.result.failure);
  if (row.extras.hasDiscardedUndos === true && hasFailedStep) return true;
  // The operator may have restarted it from the beginning despite a stop of its original.
  if (
    row.source.kind === "restart" &&
    row.extras.isContinuation !== true &&
    ownStop(tables, row) === undefined
  )
    return true;
  return (
    hasUnreportedCleanupFailure(row) ||
    repairExclusions(tables, row).every(({ kind }) => UNDECIDED.some((each) => each === kind))
  );
}

/** Returns what would have stopped a failed invocation if it had still been in flight. */
export function overtakingStop(tables: Tables, row: Readonly<Invocation>): RepairExclusion | undefined {
  const addressee = addresseeOf(tables, row);
  return ownStop(tables, row) ?? (addressee === row ? undefined : ownStop(tables, addressee));
}

/** Returns true if a stop or a newer debounced call has followed the failure of this invocation. */
export function isObsolete(tables: Tables, id: string): boolean {
  const row = tables.invocations.get(id);
  return (
    row !== undefined && (overtakingStop(tables, row) !== undefined || hasNewerDebouncedCall(tables, row))
  );
}

/** A restart from the beginning or from a command is in no group, and a cancellation of its original does not reach it. */
function addresseeOf(tables: Tables, row: Readonly<Invocation>): Readonly<Invocation> {
  return row.source.kind === "restart" ? newestContinuation(tables, firstOfRestarts(tables, row)) : row;
}

function ownStop(tables: Tables, row: Readonly<Invocation>): RepairExclusion | undefined {
  if (row.result?.kind !== "failure") return undefined;
  const replacement = replacementOf(tables, row);
  if (replacement !== undefined) return { kind: "replaced", by: replacement };
  const event = laterCancelEvent(tables, row);
  if (event !== undefined) return { kind: "cancel-event", by: event };
  return row.extras?.isCancelRequested === true ? { kind: "cancelled" } : undefined;
}

/** An expired event leaves a marker, which is kept as long as any earlier failure. */
function laterCancelEvent(tables: Tables, { target, extras }: Readonly<Invocation>): string | undefined {
  if (extras?.cancelKey === undefined) return undefined;
  const { key, events, appliedUpTo = 0 } = extras.cancelKey;
  const expired = events.find(({ name, after }) => {
    const marker = tables.events.expired.get(
      EXPIRED_EVENT_PREFIX + topicKey({ name, key, scope: target.scope }),
    );
    return marker !== undefined && marker.position > Math.max(after, appliedUpTo);
  });
  return (expired ?? cancellingEvent(tables, target, extras.cancelKey))?.name;
}

function newerRestart(tables: Tables, row: Readonly<Invocation>): RepairExclusion | undefined {
  const by = findSupersedingRestartId(tables, row);
  return by === undefined ? undefined : { kind: "restarted-again", by };
}

function callerExclusion(row: Readonly<Invocation>): RepairExclusion | undefined {
  const { endedAs, handledBy, abandonedBy, attachedBy, isUnhandledFailure } = row.extras ?? {};
  if (handledBy !== undefined) return { kind: "handled", by: handledBy };
  if (abandonedBy !== undefined) return { kind: "abandoned", by: abandonedBy };
  if (attachedBy !== undefined) return { kind: "attached", by: attachedBy };
  // Earlier editions marked only the failures that no caller received, and only until they were restarted.
  const isUnmarked =
    endedAs === undefined && isUnhandledFailure !== true && latestRestartId(row) === undefined;
  return isUnmarked && row.source.kind === "invocation" && !isStopEnding(endingOf(row))
    ? { kind: "handled", by: row.source.id }
    : undefined;
}

function possibleReplacement(tables: Tables, row: Readonly<Invocation>): RepairExclusion | undefined {
  const addressee = addresseeOf(tables, row);
  if (hasNewerDebouncedCall(tables, addressee)) return { kind: "debounced" };
  const { endedAs, queueing: { singleton, debounceMs = 0 } = {} } = addressee.extras ?? {};
  const isUnrecorded = endedAs === undefined && addressee.result?.kind === "failure";
  return isUnrecorded && (singleton === "replace" || debounceMs > 0) ? { kind: "maybe-replaced" } : undefined;
}

function failureHandlerExclusion(tables: Tables, row: Readonly<Invocation>): RepairExclusion | undefined {
  const { source } = firstOfRestarts(tables, row);
  const original = source.kind === "failure" ? tables.invocations.get(source.id) : undefined;
  if (original === undefined) return undefined;
  if (findSuccessorRestartId(tables, original) !== undefined)
    return { kind: "original-restarted", by: source.id };
  const overtaking = overtakingStop(tables, original) ?? newerRestart(tables, original);
  return overtaking && { kind: "original-overtaken", by: source.id };
}
