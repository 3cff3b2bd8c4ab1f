/** Starts attempts, and builds their Start messages. */
import {
  addJournalFeatures,
  isCommandType,
  MessageType,
  pickFlowControl,
  type StartMessage,
} from "@holdfast/protocol";

import { deriveRandomSeed } from "../../hash.ts";
import type { Invocation, JournalEntry } from "../../rows.ts";
import { LARGE_STATE_SIZE, stateSize, StateSnapshot } from "../../state-snapshots.ts";
import { toObjectRowKey, type Tables } from "../../tables/tables.ts";
import { setDeadline } from "../calls/deadlines.ts";
import { deferAttemptIfStopPending } from "../calls/pending-cancels-and-kills.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { invocationSerial } from "../core/attempt-identity.ts";
import { addTagsToStartMessage } from "../core/tags.ts";
import { clearQueueExpiryTimer } from "../core/timers.ts";
import { countBreakerAttempt } from "../deployments/circuit-breaker.ts";
import { selectRestateVersion } from "../deployments/restate-compatibility.ts";
import { replacedCodeStartFields } from "../deployments/schema-stamp.ts";
import { stateSeenByHandler } from "../restarts/inherited-state.ts";
import { addStepKeysToStartMessage } from "../restarts/restart-keys-and-lineage.ts";
import { withLostAttempts } from "./interrupted-attempts.ts";

/** Starts an attempt of an invocation that already holds its lock and its slots. */
export function startAdmittedAttempt(context: ApplyContext, row: Invocation): void {
  clearQueueExpiryTimer(context, row);
  if (deferAttemptIfStopPending(context, row)) return;
  setCallStatus(context, row, "running");
  row.attempt += 1;
  if (row.startedAt === 0) row.startedAt = context.at;
  if (row.deployment === undefined)
    pinInvocation(context, row, context.tables.service(row.target.service)?.deployment);
  // An invocation that has reached no handler may have moved to a deployment with another timeout.
  if (row.attempt === 1 + (row.extras?.unreachedAttempts ?? 0))
    setDeadline(context, row, context.tables.invocationSettings(row).manifest?.timeoutMs);
  countBreakerAttempt(context.tables, row.deployment ?? "");
  row.restateVersion = selectRestateVersion(context, row);
  const isEager = row.target.kind !== "plain" && !context.tables.invocationSettings(row).lazyState;
  const object = isEager ? context.tables.objects.get(toObjectRowKey(row.target)) : undefined;
  // A restart can read earlier values, and its kept writes change nothing, so it receives the whole state.
  const isWithheld =
    object !== undefined &&
    stateSize(object) > LARGE_STATE_SIZE &&
    row.inherited === undefined &&
    context.tables.hasBehavior("fetchedReads");
  const state = isEager && !isWithheld ? [...(stateSeenByHandler(row, object?.state) ?? [])] : undefined;
  const start = addStepKeysToStartMessage(
    context.tables,
    withLostAttempts(startMessage(context, row, state), row),
    row,
  );
  context.effects.push({
    kind: "start-attempt",
    id: row.id,
    serial: invocationSerial(row),
    attempt: row.attempt,
    deployment: row.deployment,
    start: addTagsToStartMessage(context.tables, start, row),
    snapshot: isWithheld ? new StateSnapshot(object) : undefined,
  });
}

/** Pins an invocation to a deployment: all later attempts run there. */
export function pinInvocation(context: ApplyContext, row: Invocation, deployment: string | undefined): void {
  if (row.deployment !== undefined && context.tables.deployments.get(row.deployment) !== undefined) {
    context.tables.deployments.edit(row.deployment).live -= 1;
  }
  row.deployment = deployment;
  if (deployment !== undefined && context.tables.deployments.get(deployment) !== undefined) {
    context.tables.deployments.edit(deployment).live += 1;
  }
}

/**
 * Builds the Start message for a replay check: the message that the next attempt would get on different code. The caller
 * sets `deployment`, and adds the state if the check uses look-ahead.
 */
export function replayCheckStartMessage(
  tables: Tables,
  row: Readonly<Invocation>,
  journal: readonly JournalEntry[],
  at: number,
): StartMessage {
  const start = addStepKeysToStartMessage(tables, startMessage({ tables, at }, row), row);
  if (row.attempt > 0) addProgressToStartMessage(start, row, journal);
  addJournalFeatures(start, journal);
  const { awaiting } = row;
  return {
    ...start,
    ...replacedCodeStartFields(tables, journal[0]?.cause ?? ""),
    ...(row.status === "suspended" && awaiting !== undefined ? { awaitedBefore: awaiting } : {}),
    isTrial: true,
    attempt: row.attempt + 1,
  };
}

function startMessage(
  context: Pick<ApplyContext, "tables" | "at">,
  row: Readonly<Invocation>,
  state?: StartMessage["state"],
): StartMessage {
  const { tables } = context;
  const stepFailures: Array<readonly [number, number]> = [];
  const stepDelays: Array<readonly [number, number]> = [];
  for (const [completionId, { failures, nextTryAt }] of row.open) {
    if (failures > 0) stepFailures.push([completionId, failures]);
    if (nextTryAt > context.at) stepDelays.push([completionId, nextTryAt - context.at]);
  }
  const start: StartMessage = {
    type: MessageType.Start,
    invocationId: row.id,
    knownEntries: row.journalLength,
    state: state ?? [],
    partialState: state === undefined,
    key: row.target.key,
    retryCount: row.failuresSinceCommand,
    sinceLastEntryMs: Math.max(0, context.at - row.lastEntryAt),
    randomSeed: deriveRandomSeed(row.seedId),
    service: row.target.service,
    handler: row.target.handler,
    attempt: row.attempt,
    stepFailures,
    recordedOn: row.recordedOn === row.deployment ? "" : row.recordedOn,
    deployment: row.deployment ?? "",
    ...pickFlowControl(row.target),
  };
  if (stepDelays.length > 0) start.stepDelays = stepDelays;
  if (row.idempotencyKey !== undefined) start.idempotencyKey = row.idempotencyKey;
  if (tables.hasBehavior("callOwnership")) start.endsCalls = true;
  if (tables.hasBehavior("earlyUndos")) start.takesEarlyUndos = true;
  if (tables.hasBehavior("omittedResults")) start.takesOmittedResults = true;
  return start;
}

// Reports how far earlier attempts progressed after the last command. `ctx.since` needs this information. Waiting for a
// signal or an awakeable is not a command, so the journal alone does not show that a handler reached such a wait.

/** Results that may have arrived while no attempt was running, even if they have the same timestamp as the last command. */
const FROM_OUTSIDE: ReadonlySet<number> = new Set([
  MessageType.Signal,
  MessageType.GetPromiseCompletion,
  MessageType.RequestEventCompletion,
]);

/** Sets `passedEntries` and `givenEntries`. `journal` holds the entries that the attempt starts with. */
export function addProgressToStartMessage(
  start: Pick<StartMessage, "passedEntries" | "givenEntries">,
  { breaks }: Pick<Invocation, "breaks">,
  journal: readonly JournalEntry[],
): void {
  // The handler has seen all entries up to its last suspension, because an awaited notification would have ended the
  // suspension. A suspension that ends within its first millisecond is not recorded as a break.
  const suspended = breaks.findLast(({ why }) => why === "suspended");
  const passed = suspended === undefined ? 0 : journal.findLastIndex(({ at }) => at <= suspended.from) + 1;
  if (passed > 0) start.passedEntries = passed;

  const last = journal.findLastIndex(({ type }) => isCommandType(type));
  const command = journal[last];
  // The input and the entries copied by a restart do not belong to any attempt.
  if (command === undefined || command.attempt === 0) return;
  const endedAt = breaks.find(({ from }) => from >= command.at)?.from ?? Number.POSITIVE_INFINITY;
  const wasGiven = ({ attempt, at, type, cause }: JournalEntry): boolean =>
    attempt === command.attempt && at <= endedAt && cause !== "admin" && !FROM_OUTSIDE.has(type);
  start.givenEntries = Math.max(last, journal.findLastIndex(wasGiven)) + 1;
}
