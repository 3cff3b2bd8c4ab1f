/** Starts attempts. */
import { pickFlowControl, usesStrictCancellation, MessageType, type StartMessage } from "@holdfast/protocol";

import { deriveRandomSeed } from "../../hash.ts";
import type { Invocation, JournalEntry } from "../../rows.ts";
import { toObjectKey, type Tables } from "../../tables/tables.ts";
import { setDeadline } from "../calls/deadlines.ts";
import { postponeForStop } from "../calls/pending-stops.ts";
import { enterStatus, type ApplyContext } from "../core/apply-context.ts";
import { addTagsToStart } from "../core/tags.ts";
import { clearExpiry } from "../core/timers.ts";
import { recordBreakerStart } from "../deployments/circuit-breaker.ts";
import { selectRestateVersion } from "../deployments/restate-compatibility.ts";
import { schemasForOtherCode } from "../deployments/schema-stamp.ts";
import { visibleState } from "../restarts/inherited-state.ts";
import { addRestartIdentity } from "../restarts/restart-identity.ts";
import { addAttemptProgress } from "./attempt-progress.ts";
import { addInterruptions } from "./interrupted-attempts.ts";

/** Starts an attempt of an invocation that already holds its lock and its slots. */
export function runAttempt(context: ApplyContext, row: Invocation): void {
  clearExpiry(context, row);
  if (postponeForStop(context, row)) return;
  enterStatus(context, row, "running");
  row.attempt += 1;
  if (row.startedAt === 0) row.startedAt = context.at;
  if (row.deployment === undefined)
    pinToDeployment(context, row, context.tables.service(row.target.service)?.deployment);
  // An invocation that has reached no handler may have moved to a deployment with another timeout.
  if (row.attempt === 1 + (row.extras?.unreachedAttempts ?? 0)) {
    const { manifest } = context.tables.handlerSettings(
      row.deployment,
      row.target.service,
      row.target.handler,
    );
    setDeadline(context, row, manifest?.timeoutMs);
  }
  recordBreakerStart(context.tables, row.deployment ?? "");
  row.restateVersion = selectRestateVersion(context, row);
  context.effects.push({
    kind: "start-attempt",
    id: row.id,
    attempt: row.attempt,
    deployment: row.deployment,
    start: addTagsToStart(
      context.tables,
      addRestartIdentity(addInterruptions(startMessage(context, row), row), row),
      row,
    ),
  });
}

/** Pins an invocation to a deployment: all later attempts run there. */
export function pinToDeployment(
  context: ApplyContext,
  row: Invocation,
  deployment: string | undefined,
): void {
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
export function replayCheckStart(
  tables: Tables,
  row: Readonly<Invocation>,
  journal: readonly JournalEntry[],
  at: number,
): StartMessage {
  const start = addRestartIdentity(startMessage({ tables, at }, row), row);
  if (row.attempt > 0) addAttemptProgress(start, row, journal);
  const { awaiting } = row;
  return {
    ...start,
    ...schemasForOtherCode(tables, journal[0]?.cause ?? ""),
    ...(row.status === "suspended" && awaiting !== undefined ? { awaitedBefore: awaiting } : {}),
    ...(usesStrictCancellation(journal) && { isStrict: true }),
    isTrial: true,
    attempt: row.attempt + 1,
    state: [],
    partialState: true,
  };
}

function startMessage(context: Pick<ApplyContext, "tables" | "at">, row: Readonly<Invocation>): StartMessage {
  const { tables } = context;
  const settings = tables.handlerSettings(row.deployment, row.target.service, row.target.handler);
  const stepFailures: Array<readonly [number, number]> = [];
  const stepDelays: Array<readonly [number, number]> = [];
  for (const [completionId, { failures, nextTryAt }] of row.open) {
    if (failures > 0) stepFailures.push([completionId, failures]);
    if (nextTryAt > context.at) stepDelays.push([completionId, nextTryAt - context.at]);
  }
  const keyed = row.target.kind !== "plain";
  const isEager = keyed && !settings.lazyState;
  const state = isEager ? visibleState(row, tables.objects.get(toObjectKey(row.target))?.state) : undefined;
  return {
    type: MessageType.Start,
    invocationId: row.id,
    knownEntries: row.journalLength,
    state: state === undefined ? [] : [...state],
    partialState: !isEager,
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
    ...(stepDelays.length === 0 ? {} : { stepDelays }),
    ...(row.idempotencyKey === undefined ? {} : { idempotencyKey: row.idempotencyKey }),
    ...pickFlowControl(row.target),
    ...(tables.hasBehavior("callOwnership") && { endsCalls: true }),
  };
}
