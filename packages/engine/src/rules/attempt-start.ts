/** Starts attempts. */
import { flowOf, isStrictJournal, MessageType, type StartMessage } from "@holdfast/protocol";

import { randomSeedOf } from "../hash.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import { objectKeyOf, type Tables } from "../tables/tables.ts";
import { noteStart } from "./breaker.ts";
import { setDeadline } from "./deadlines.ts";
import { enterStatus, type Fold } from "./fold.ts";
import { addIdentity } from "./identity.ts";
import { visibleState } from "./inherited-state.ts";
import { addInterruptions } from "./interruptions.ts";
import { tellOfPassed } from "./passed-entries.ts";
import { postponeForStop } from "./pending-stops.ts";
import { restateVersionOf } from "./restate.ts";
import { schemasForOtherCode } from "./schema-stamp.ts";
import { tellTags } from "./tags.ts";
import { clearExpiry } from "./timers.ts";

/** Starts an attempt of an invocation that already holds its lock and its slots. */
export function runAttempt(fold: Fold, row: Invocation): void {
  clearExpiry(fold, row);
  if (postponeForStop(fold, row)) return;
  enterStatus(fold, row, "running");
  row.attempt += 1;
  if (row.startedAt === 0) row.startedAt = fold.at;
  if (row.deployment === undefined) pin(fold, row, fold.tables.service(row.target.service)?.deployment);
  // An invocation that has reached no handler may have moved to a deployment with another timeout.
  if (row.attempt === 1 + (row.extras?.unreachedAttempts ?? 0)) {
    const { manifest } = fold.tables.handlerSettings(row.deployment, row.target.service, row.target.handler);
    setDeadline(fold, row, manifest?.timeoutMs);
  }
  noteStart(fold.tables, row.deployment ?? "");
  row.restateVersion = restateVersionOf(fold, row);
  fold.effects.push({
    kind: "start-attempt",
    id: row.id,
    attempt: row.attempt,
    deployment: row.deployment,
    start: tellTags(fold.tables, addIdentity(addInterruptions(startMessage(fold, row), row), row), row),
  });
}

/** Pins an invocation to a deployment: all later attempts run there. */
export function pin(fold: Fold, row: Invocation, deployment: string | undefined): void {
  if (row.deployment !== undefined && fold.tables.deployments.get(row.deployment) !== undefined) {
    fold.tables.deployments.edit(row.deployment).live -= 1;
  }
  row.deployment = deployment;
  if (deployment !== undefined && fold.tables.deployments.get(deployment) !== undefined) {
    fold.tables.deployments.edit(deployment).live += 1;
  }
}

/**
 * Builds the Start message for a replay check: the message that the next attempt would get on different code. The caller
 * sets `deployment`, and adds the state if the check uses look-ahead.
 */
export function trialStart(
  tables: Tables,
  row: Readonly<Invocation>,
  journal: readonly JournalEntry[],
  at: number,
): StartMessage {
  const start = addIdentity(startMessage({ tables, at }, row), row);
  if (row.attempt > 0) tellOfPassed(start, row, journal);
  const { awaiting } = row;
  return {
    ...start,
    ...schemasForOtherCode(tables, journal[0]?.cause ?? ""),
    ...(row.status === "suspended" && awaiting !== undefined ? { awaitedBefore: awaiting } : {}),
    ...(isStrictJournal(journal) && { isStrict: true }),
    isTrial: true,
    attempt: row.attempt + 1,
    state: [],
    partialState: true,
  };
}

function startMessage(fold: Pick<Fold, "tables" | "at">, row: Readonly<Invocation>): StartMessage {
  const { tables } = fold;
  const settings = tables.handlerSettings(row.deployment, row.target.service, row.target.handler);
  const stepFailures: Array<readonly [number, number]> = [];
  const stepDelays: Array<readonly [number, number]> = [];
  for (const [completionId, { failures, nextTryAt }] of row.open) {
    if (failures > 0) stepFailures.push([completionId, failures]);
    if (nextTryAt > fold.at) stepDelays.push([completionId, nextTryAt - fold.at]);
  }
  const keyed = row.target.kind !== "plain";
  const isEager = keyed && !settings.lazyState;
  const state = isEager ? visibleState(row, tables.objects.get(objectKeyOf(row.target))?.state) : undefined;
  return {
    type: MessageType.Start,
    invocationId: row.id,
    knownEntries: row.journalLength,
    state: state === undefined ? [] : [...state],
    partialState: !isEager,
    key: row.target.key,
    retryCount: row.failuresSinceCommand,
    sinceLastEntryMs: Math.max(0, fold.at - row.lastEntryAt),
    randomSeed: randomSeedOf(row.seedId),
    service: row.target.service,
    handler: row.target.handler,
    attempt: row.attempt,
    stepFailures,
    recordedOn: row.recordedOn === row.deployment ? "" : row.recordedOn,
    deployment: row.deployment ?? "",
    ...(stepDelays.length === 0 ? {} : { stepDelays }),
    ...(row.idempotencyKey === undefined ? {} : { idempotencyKey: row.idempotencyKey }),
    ...flowOf(row.target),
    ...(tables.hasBehavior("callOwnership") && { endsCalls: true }),
  };
}
