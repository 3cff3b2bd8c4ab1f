/** Starts attempts. */
import { flowOf, MessageType, type StartMessage } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import { randomSeedOf } from "../hash.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import { objectKeyOf, type Tables } from "../tables/tables.ts";
import { enterStatus, type Fold } from "./fold.ts";
import { addIdentity } from "./identity.ts";
import { returnSlot, joinBucket, leaveBucket, takeSlot } from "./limit-buckets.ts";
import { tellOfPassed } from "./passed-entries.ts";
import { restateVersionOf } from "./restate.ts";
import { schemasForOtherCode } from "./schema-stamp.ts";
import { tellTags } from "./tags.ts";
import { clearTimer } from "./timers.ts";

/**
 * Starts the next attempt, or queues the invocation for a concurrency slot if the limits of its scope are reached. The invocation
 * already holds its lock, if it needs one. An invocation that still has a slot keeps it.
 */
export function startAttempt(fold: Fold, row: Invocation): void {
  assert(row.status !== "completed", `attempt of the completed invocation ${row.id}`);
  if (row.timer !== "") clearTimer(fold, row.timer);
  row.timer = "";
  row.awaiting = undefined;
  row.nextRetryAt = 0;
  row.modifiedAt = fold.at;
  if (row.target.scope !== undefined && !row.hasSlot) {
    if (!takeSlot(fold.tables, row.target)) {
      joinBucket(fold.tables, row);
      enterStatus(fold, row, "ready");
      return;
    }
    row.hasSlot = true;
  }
  enterStatus(fold, row, "running");
  row.attempt += 1;
  if (row.startedAt === 0) row.startedAt = fold.at;
  if (row.deployment === undefined) pin(fold, row, fold.tables.service(row.target.service)?.deployment);
  row.restateVersion = restateVersionOf(fold, row);
  fold.effects.push({
    kind: "start-attempt",
    id: row.id,
    attempt: row.attempt,
    deployment: row.deployment,
    start: tellTags(fold.tables, addIdentity(startMessage(fold, row), row), row),
  });
}

/**
 * Releases the concurrency slot of an invocation that will have no attempt soon, and starts the next one that waits for a slot.
 */
export function releaseSlot(fold: Fold, row: Invocation): void {
  if (!row.hasSlot) return;
  row.hasSlot = false;
  const next = returnSlot(fold.tables, row.target);
  if (next !== undefined) startReady(fold, next);
}

/** Starts a ready invocation, for which a concurrency slot is free now. */
export function startReady(fold: Fold, id: string): void {
  const row = fold.tables.invocations.edit(id);
  assert(row.status === "ready", `${id} has a free slot, but is ${row.status}`);
  leaveBucket(fold.tables, row);
  startAttempt(fold, row);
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
 * The Start of a trial: that of the next attempt, on other code. It has no state, because the journal holds what the handler has read.
 * The caller sets `deployment`.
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
  const object = keyed && !settings.lazyState ? tables.objects.get(objectKeyOf(row.target)) : undefined;
  return {
    type: MessageType.Start,
    invocationId: row.id,
    knownEntries: row.journalLength,
    state: object === undefined ? [] : [...object.state],
    partialState: !keyed || settings.lazyState,
    key: row.target.key,
    retryCount: row.failuresSinceCommand,
    sinceLastEntryMs: Math.max(0, fold.at - row.lastEntryAt),
    randomSeed: randomSeedOf(row.seedId),
    service: row.target.service,
    handler: row.target.handler,
    attempt: row.attempt,
    stepFailures,
    ...(stepDelays.length === 0 ? {} : { stepDelays }),
    ...(row.idempotencyKey === undefined ? {} : { idempotencyKey: row.idempotencyKey }),
    recordedOn: row.recordedOn === row.deployment ? "" : row.recordedOn,
    deployment: row.deployment ?? "",
    ...flowOf(row.target),
  };
}
