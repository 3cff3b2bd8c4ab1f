/** Models operator actions and retention (docs/reference/http-api.md "Actions"). */

import { assertNever, type OperatorRecord, type PlannedRestart, type RecordBody } from "@holdfast/engine";
import { MessageType, type JournalMessage } from "@holdfast/protocol";

import { isDetached } from "./call-state.ts";
import { reschedule, waitFor } from "./calls.ts";
import { cancelKeyFor } from "./cancel-keys.ts";
import {
  continueWork,
  findContinuation,
  hasIdempotencyKey,
  isBlocked,
  isOvertaken,
} from "./continuations.ts";
import { requestEvent } from "./events.ts";
import { carriedOver } from "./inheritance.ts";
import { calleeOf, isNotification, pendingCommands, prefixOf, withResult } from "./journal.ts";
import {
  abort,
  completeCommand,
  endWait,
  expire,
  forgetInvocation,
  kill,
  startAttempt,
} from "./lifecycle.ts";
import { clampDueTime, Refused, type ModelInvocation, type ModelState } from "./model-state.ts";
import { effectiveOrigin, storedOrigin } from "./origins.ts";
import { awaitPromise } from "./promises.ts";
import { madeProgress, pause as hold } from "./retry.ts";
import { deploymentServing, requireVersion, serviceOf } from "./services.ts";
import { cancelOne, passSignalsOn } from "./signals.ts";
import { submit } from "./submit.ts";

type RecordOf<Kind extends RecordBody["kind"]> = Extract<RecordBody, { readonly kind: Kind }>;

const DAY_MS = 24 * 3_600_000;
const COMMIT_ANSWERS_MAX = 100;

/** Applies an action record. */
export function applyAction(state: ModelState, record: OperatorRecord) {
  switch (record.kind) {
    case "cancel":
      return cancelOne(state, record.id);
    case "kill":
      return kill(state, state.live(record.id));
    case "pause":
      return pause(state, record);
    case "resume":
      return resume(state, record);
    case "restart":
      return restart(state, record);
    case "purge":
      return purge(state, record);
    case "reschedule":
      return reschedule(state, state.live(record.id), record.startAt);
    case "complete-step":
      return completeStep(state, record);
    case "resolve-commit":
      return resolveCommit(state, record);
    case "abandon-calls": {
      const invocation = state.live(record.id);
      return invocation.ending?.isWaiting === true ? endWait(state, invocation) : { unchanged: true };
    }
    case "record-outcome":
      return recordOutcome(state, record);
    default:
      return assertNever(record, "action without a case in model/operators.ts");
  }
}

/** Returns an invocation that has started and not completed. Throws `Refused` otherwise. */
function requireStarted(state: ModelState, id: string): ModelInvocation {
  const invocation = state.live(id);
  if (invocation.attempt === 0) throw new Refused("invocation-not-started");
  return invocation;
}

function pause(state: ModelState, { id }: RecordOf<"pause">) {
  const invocation = requireStarted(state, id);
  if (invocation.status === "paused") {
    if (invocation.isPausedByOperator === true || state.settings.edition < 10) return { unchanged: true };
    invocation.isPausedByOperator = true;
    invocation.awaiting = undefined;
    return { wasPaused: true as const };
  }
  abort(state, invocation);
  hold(state, invocation);
  invocation.isPausedByOperator = true;
  return undefined;
}

/** Resumes an invocation immediately and resets its failure counts. */
function resume(state: ModelState, { id, deployment }: RecordOf<"resume">) {
  const invocation = requireStarted(state, id);
  if (invocation.status === "running" || invocation.status === "ready") {
    if (deployment === undefined || deployment === invocation.deployment) return { unchanged: true };
    throw new Refused("invocation-runs-elsewhere");
  }
  if (deployment !== undefined) {
    const next = deploymentServing(state, deployment, invocation.target);
    requireVersion(state, next, invocation.restateVersion);
    invocation.deployment = next;
    invocation.hasRequestedDeployment = true;
  }
  invocation.retryCount = 0;
  invocation.failuresSinceCommand = 0;
  invocation.lostAttempts = 0;
  startAttempt(state, invocation);
  return undefined;
}

/** Answers the question about an event that may belong to undone work, and resumes the invocation. */
export function answerEventQuestion(
  state: ModelState,
  { id, event, answer }: RecordOf<"answer-event-question">,
) {
  const invocation = state.live(id);
  const { status, attempt, eventQuestion: question, undoneEvents } = invocation;
  if (status !== "paused" || question?.attempt !== attempt || question.event !== event)
    throw new Refused("invocation-not-paused");
  const periods = (undoneEvents?.periods ?? []).map((period) =>
    [...period.keep, ...period.rerun].includes(event)
      ? period
      : { ...period, [answer]: [...period[answer], event] },
  );
  invocation.undoneEvents = { periods, asks: true };
  return resume(state, { kind: "resume", id, deployment: undefined });
}

/** Answers the question that has paused an invocation, and resumes the invocation. */
function resolveCommit(state: ModelState, { id, fingerprint, answer }: RecordOf<"resolve-commit">) {
  const invocation = state.live(id);
  const { status, attempt, commitQuestion: question, commitAnswers = [] } = invocation;
  if (status !== "paused" || question?.attempt !== attempt || question.fingerprint !== fingerprint)
    throw new Refused("no-commit-question");
  const mayBeUnlisted = question.hasMore && /^[0-9a-f-]{36}$/.test(answer);
  if (!mayBeUnlisted && !["new", "all-new", ...question.lost.map((commit) => commit.id)].includes(answer))
    throw new Refused("request-invalid");
  invocation.commitQuestion = undefined;
  invocation.commitAnswers = [...commitAnswers, [fingerprint, answer] as const].slice(-COMMIT_ANSWERS_MAX);
  return resume(state, { kind: "resume", id, deployment: undefined });
}

/**
 * Moves an invocation to another deployment, provided that nothing has changed since the replay check and no attempt is
 * running. An invocation that is suspended or backing off resumes immediately on the new deployment. A paused invocation
 * resumes only if the record requests it.
 */
export function move(
  state: ModelState,
  { id, deployment, revision, journalLength, resumes }: RecordOf<"move">,
) {
  const invocation = state.live(id);
  const { status, target } = invocation;
  const next = deploymentServing(state, deployment, target);
  requireVersion(state, next, invocation.restateVersion);
  const isReplaced = state.deployments.get(next)?.revisions[target.service] !== revision;
  if (isReplaced || invocation.journal.length !== journalLength || status === "running")
    return { unchanged: true };
  if (status === "suspended" || status === "backing-off" || (status === "paused" && resumes))
    return resume(state, { kind: "resume", id, deployment });
  if (invocation.deployment === next) return { unchanged: true };
  invocation.deployment = next;
  invocation.hasRequestedDeployment = true;
  return undefined;
}

/** Completes a step of a paused invocation with the given result. This counts as progress if the invocation is resumed. */
function completeStep(
  state: ModelState,
  { id, completionId, result, staysPaused }: RecordOf<"complete-step">,
) {
  const invocation = state.live(id);
  if (invocation.status !== "paused") throw new Refused("invocation-not-paused");
  if (pendingCommands(invocation).get(completionId)?.type !== MessageType.Run)
    throw new Refused("step-not-open");
  invocation.awaiting = undefined;
  completeCommand(state, invocation, completionId, result, "admin");
  if (staysPaused) return undefined;
  madeProgress(invocation);
  return resume(state, { kind: "resume", id, deployment: undefined });
}

/** Applies a plan's restarts, callees first, unless an invocation or its object has changed since the plan was made. */
export function restartInOneSlice(state: ModelState, { restarts, part }: RecordOf<"restart-slice">): void {
  if (part !== undefined || restarts.some(({ sliced }) => sliced !== undefined))
    throw new Error("The model covers only restarts that fit into one slice");
  const isCurrent = restarts.every(({ record, expected, continuation }) => {
    const old = state.invocations.get(record.id);
    if (old === undefined || (old.restartedAs ?? "") !== expected.restart) return false;
    const { count = 0, isIncomplete = false } = old.lateSignals ?? {};
    if (count + Number(isIncomplete) !== (expected.lateSignalsVersion ?? 0)) return false;
    if (expected.isStillWanted === true && isOvertaken(state, old)) return false;
    if (expected.needsLock && continuation !== undefined && isBlocked(state, old)) return false;
    if (old.target.kind === "plain") return true;
    const { version, holder } = state.object(old.target);
    return (expected.stateVersion ?? version) === version && !(expected.needsLock && holder !== undefined);
  });
  if (!isCurrent) throw new Refused("state-version-conflict");
  try {
    for (const planned of restarts) restart(state, planned.record, planned);
  } catch (error) {
    throw error instanceof Refused ? new Refused("state-version-conflict") : error;
  }
}

/**
 * Creates a new invocation with the same input, optionally keeping a prefix of the journal. The old invocation is unchanged.
 * For a workflow, the new invocation becomes the current run for its key. Commands in the prefix that have no completion are
 * issued again.
 */
function restart(
  state: ModelState,
  record: RecordOf<"restart">,
  { continuation, undoneEvents }: Pick<PlannedRestart, "continuation" | "undoneEvents"> = {},
) {
  const { newId, fromCommand, carryOver } = record;
  const old = state.invocation(record.id);
  requireSettled(state, old);
  const newest = old.target.kind === "run" ? state.object(old.target).runId : undefined;
  const previous = state.invocations.get(old.restartedAs ?? "");
  const outdated = previous?.isOutdated === true ? previous : undefined;
  if (old.isOutdated === true && old.source.kind === "restart") throw new Refused("restart-unsupported");
  if (newest !== undefined && newest !== old.id && newest !== outdated?.id)
    throw new Refused("restart-unsupported");
  if (old.journal.length === 0) throw new Refused("journal-gone");
  const commands = old.journal.filter((entry) => !isNotification(entry)).length;
  if (fromCommand >= commands || (fromCommand === 0 && record.result !== undefined))
    throw new Refused("restart-point-invalid");
  const restateVersion = fromCommand === 0 ? 0 : old.restateVersion;
  // Up to protocol version 5, random numbers are derived from the invocation id, which a restart changes.
  if (restateVersion !== 0 && restateVersion <= 5) throw new Refused("restart-unsupported");
  const deployment =
    record.deployment === undefined ? undefined : deploymentServing(state, record.deployment, old.target);
  requireVersion(state, deployment ?? serviceOf(state, old.target.service)?.deployment, restateVersion);
  const recorded = prefixOf(
    carriedOver(old.journal, carryOver),
    fromCommand,
    carryOver?.inherited.seedId !== undefined,
    carryOver?.keepsSignals,
  );
  const prefix =
    recorded === undefined || record.result === undefined ? recorded : withResult(recorded, record.result);
  if (prefix === undefined) throw new Refused("restart-point-invalid");
  const { entries, unanswered } = prefix;
  for (const command of unanswered.values()) requireResumable(state, entries, command);
  submit(state, {
    id: newId,
    target: old.target,
    source: { kind: "restart", id: old.id },
    idempotencyKey: undefined,
    inputHash: old.inputHash,
    origin: storedOrigin(state, effectiveOrigin(old)),
    queueing: old.queueing.timeoutMs === undefined ? {} : { timeoutMs: old.queueing.timeoutMs },
    seedId: fromCommand === 0 ? (carryOver?.inherited.seedId ?? newId) : old.seedId,
    inherited: carryOver?.inherited,
    startAt: old.attempt === 0 ? old.dueAt : 0,
    journal: entries.map((entry) => ({ ...entry, attempt: 0 })),
    prepare: (invocation) => {
      invocation.isSent = isDetached(old);
      invocation.copiedEntries = entries.length;
      invocation.hasRequestedDeployment = deployment !== undefined;
      if (continuation !== undefined) continueWork(state, old, invocation, continuation.startsAfter);
      for (const [completionId, command] of unanswered)
        reissueCommand(state, invocation, completionId, command);
    },
    deployment,
    restateVersion,
    cancelKey: cancelKeyFor(state, old.target, old.cancelKey?.key ?? old.queueing.group),
    eventsAfter: old.eventsAfter,
    undoneEvents,
    lists: old.lists,
  });
  if (outdated !== undefined && carryOver?.inherited.takesSignals === true)
    passSignalsOn(state, outdated, newId);
  old.restartedAs = newId;
  return { id: newId };
}

/** Throws unless the invocation has completed, and its cancellation or kill has reached all callees. */
function requireSettled(state: ModelState, old: ModelInvocation): void {
  if (old.status === "scheduled" || old.status === "queued") throw new Refused("invocation-not-started");
  if (old.status !== "completed") throw new Refused("invocation-not-completed");
  if (state.propagating.some(({ id }) => id === old.id || id === old.restartedAs))
    throw new Refused("invocation-not-completed");
}

const WAITS_AGAIN: ReadonlySet<number> = new Set([
  MessageType.Run,
  MessageType.Sleep,
  MessageType.GetPromise,
  MessageType.RequestEvent,
]);

function requireResumable(
  state: ModelState,
  entries: ModelInvocation["journal"],
  command: JournalMessage,
): void {
  const isLost =
    command.type === MessageType.Call
      ? !state.invocations.has(calleeOf(entries, command) ?? "")
      : !WAITS_AGAIN.has(command.type);
  if (isLost) throw new Refused("restart-point-invalid");
}

function reissueCommand(
  state: ModelState,
  invocation: ModelInvocation,
  completionId: number,
  command: JournalMessage,
): void {
  if (command.type === MessageType.Sleep) {
    const due = clampDueTime(command.wakeUpAt);
    state.setTimer({ kind: "sleep", id: invocation.id, completionId, due: [due, due] });
  } else if (command.type === MessageType.GetPromise) awaitPromise(state, invocation, command);
  else if (command.type === MessageType.RequestEvent) requestEvent(state, invocation, command);
  else if (command.type === MessageType.Call) {
    const callee = state.invocations.get(calleeOf(invocation.journal, command) ?? "");
    if (callee !== undefined) waitFor(state, invocation, completionId, callee);
  }
}

/** Stores an operator's statement about a command, unless a restart has taken over the invocation's work. */
function recordOutcome(state: ModelState, { id, command, outcome, result }: RecordOf<"record-outcome">) {
  const invocation = state.invocation(id);
  if (invocation.status !== "completed") throw new Refused("invocation-not-completed");
  const isOutdatedRestart = invocation.isOutdated === true && invocation.source.kind === "restart";
  if (isOutdatedRestart || invocation.restartedAs !== invocation.outdatedRestart)
    throw new Refused("outcome-not-recordable");
  if (invocation.journal.length === 0) throw new Refused("journal-gone");
  if (command === 0 || command >= invocation.journal.filter((entry) => !isNotification(entry)).length)
    throw new Refused("outcome-not-recordable");
  const value =
    outcome === "done" && result.kind === "value" ? Buffer.from(result.value).toString("base64") : "-";
  invocation.outcomes ??= new Map();
  if (invocation.outcomes.get(command) === `${outcome} ${value}`) return { unchanged: true };
  invocation.outcomes.set(command, `${outcome} ${value}`);
  return undefined;
}

function purge(state: ModelState, { id, journalOnly }: RecordOf<"purge">): void {
  const invocation = state.invocation(id);
  if (invocation.status !== "completed") throw new Refused("invocation-not-completed");
  if (journalOnly) invocation.journal = [];
  else forgetInvocation(state, invocation);
}

/**
 * Removes the listed invocations whose retention has expired. To enforce the disk budget, it also removes the journals of
 * all listed invocations, and removes an invocation entirely if it has neither an idempotency key nor a workflow key.
 */
export function expireAll(state: ModelState, { ids, budget }: RecordOf<"expire">) {
  let removed = 0;
  for (const id of ids) {
    const invocation = state.invocations.get(id);
    if (invocation?.status === "completed" && removes(state, invocation, budget)) removed += 1;
  }
  return { removed };
}

function removes(state: ModelState, invocation: ModelInvocation, budget: boolean): boolean {
  const hasSuccessor = findContinuation(state, invocation) !== undefined;
  const { outlivesKey = false, journal, journalUntil, keptUntil } = invocation;
  if (outlivesKey && journal.length > 0 && journalUntil > state.now && !budget) {
    if (keptUntil > state.now || invocation.isKeyReleased === true) return false;
    if (hasSuccessor) invocation.keptUntil = clampDueTime(state.now + DAY_MS);
    else invocation.isKeyReleased = true;
    return false;
  }
  // A failure whose journal was purged after it had released its key is not due before its journal would have been.
  if (invocation.isKeyReleased === true && journalUntil > state.now && !budget) return false;
  if (hasSuccessor && invocation.keptUntil <= state.now) {
    invocation.keptUntil = clampDueTime(state.now + DAY_MS);
    invocation.journalUntil = invocation.keptUntil;
    const hadJournal = invocation.journal.length > 0;
    invocation.journal = [];
    return hadJournal;
  }
  if (expire(state, invocation)) return true;
  if (!budget) return false;
  const isStoodFor = hasSuccessor || hasIdempotencyKey(invocation) || invocation.target.kind === "run";
  if (!isStoodFor) forgetInvocation(state, invocation);
  else if (invocation.journal.length === 0) return false;
  invocation.journal = [];
  return true;
}
