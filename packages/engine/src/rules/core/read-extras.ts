/**
 * Reads `InvocationExtras` for code outside the engine, which must not depend on the stored field names. `invocation-extras.ts`
 * documents each field. To read another one, add a function here.
 */
import type { Invocation, InvocationExtras } from "../../rows.ts";

type Row = { readonly extras?: Invocation["extras"] };

export function queueOptionsOf(row: Row): InvocationExtras["queueing"] {
  return row.extras?.queueing;
}

export function invocationTags(row: Row): InvocationExtras["tags"] {
  return row.extras?.tags;
}

export function chainPrincipalOf(row: Row): InvocationExtras["principal"] {
  return row.extras?.principal;
}

export function remoteCallerOf(row: Row): InvocationExtras["caller"] {
  return row.extras?.caller;
}

export function eventsAfterOf(row: Row): InvocationExtras["eventsAfter"] {
  return row.extras?.eventsAfter;
}

export function deadlineTimerOf(row: Row): InvocationExtras["deadline"] {
  return row.extras?.deadline;
}

export function cancelOnFilterOf(row: Row): InvocationExtras["cancelKey"] {
  return row.extras?.cancelKey;
}

export function recordedCancelReason(row: Row): InvocationExtras["cancelReason"] {
  return row.extras?.cancelReason;
}

export function calleeWaitOf(row: Row): InvocationExtras["ending"] {
  return row.extras?.ending;
}

export function recordedEndingOf(row: Row): InvocationExtras["endedAs"] {
  return row.extras?.endedAs;
}

export function failureHandlerIdOf(row: Row): InvocationExtras["failureHandler"] {
  return row.extras?.failureHandler;
}

export function handlingCallerOf(row: Row): InvocationExtras["handledBy"] {
  return row.extras?.handledBy;
}

export function restartableUntilOf(row: Row): InvocationExtras["restartableUntil"] {
  return row.extras?.restartableUntil;
}

export function unreachedAttemptsOf(row: Row): InvocationExtras["unreachedAttempts"] {
  return row.extras?.unreachedAttempts;
}

export function seenReplacementOf(row: Row): InvocationExtras["seenReplacement"] {
  return row.extras?.seenReplacement;
}

export function awaitedFailureHandlerOf(row: Row): InvocationExtras["startsAfter"] {
  return row.extras?.startsAfter;
}

export function partialJournalKind(row: Row): InvocationExtras["partial"] {
  return row.extras?.partial;
}

export function lastOutdatedRestart(row: Row): InvocationExtras["outdatedRestart"] {
  return row.extras?.outdatedRestart;
}

export function operatorOutcomesOf(row: Row): InvocationExtras["outcomes"] {
  return row.extras?.outcomes;
}

export function operatorOutcomesVersion(row: Row): InvocationExtras["outcomesVersion"] {
  return row.extras?.outcomesVersion;
}

export function undoneEventsOf(row: Row): InvocationExtras["undoneEvents"] {
  return row.extras?.undoneEvents;
}

export function firstLateSignalIndex(row: Row): InvocationExtras["lateSignalsFrom"] {
  return row.extras?.lateSignalsFrom;
}

export function lateSignalsOf(row: Row): InvocationExtras["lateSignals"] {
  return row.extras?.lateSignals;
}

export function commitQuestionOf(row: Row): InvocationExtras["commitQuestion"] {
  return row.extras?.commitQuestion;
}

export function storedCommitAnswers(row: Row): InvocationExtras["commitAnswers"] {
  return row.extras?.commitAnswers;
}

export function writtenStreamsOf(row: Row): InvocationExtras["streams"] {
  return row.extras?.streams;
}

export function journalListIds(row: Row): InvocationExtras["lists"] {
  return row.extras?.lists;
}

export function unconfirmedRequestsOf(row: Row): InvocationExtras["unconfirmed"] {
  return row.extras?.unconfirmed;
}

export function isMarkedAsSent(row: Row): boolean {
  return row.extras?.isSent === true;
}

export function hasRequestedDeployment(row: Row): boolean {
  return row.extras?.hasRequestedDeployment === true;
}

export function hasRecordedCleanupFailure(row: Row): boolean {
  return row.extras?.hasFailedCleanup === true;
}

export function isHeldRestart(row: Row): boolean {
  return row.extras?.isHeld === true;
}

export function isOutdatedRestart(row: Row): boolean {
  return row.extras?.isOutdated === true;
}
