import { TerminalError } from "@holdfast/sdk";

import { decideActivation, type ActivationKind, type Decision } from "../model/activation.ts";
import { isFinal, UNDER_WAY } from "../model/deployment-status.ts";
import { recordDeed } from "./audit.ts";
import { withoutRollouts } from "./canaries.ts";
import type { Change, Reader } from "./database.ts";
import { appendEvent } from "./event-log.ts";
import {
  endRequests,
  findRequest,
  isLater,
  overruleEarlier,
  pendingRequests,
  supersedeEarlier,
  type RequestRow,
} from "./requests.ts";
import { transition } from "./transition.ts";

export interface ActivationRequest {
  /** The idempotency key. Requests with the same ID cause only one traffic switch. */
  readonly id: string;
  readonly kind: ActivationKind;
  readonly deployment: string;
  readonly actor: string;
  readonly reason?: string;
  /** See `ActivationFacts`. */
  readonly seen?: string;
  /**
   * True if the request has a row in the `request` table. Automatic restarts and requests accepted by an earlier Slipway
   * version have no row. A request without a row counts as earlier than all others. If it has to yield to a later request,
   * it does not resume afterward.
   */
  readonly isRecorded?: boolean;
  /** True if the deployment receives traffic as a canary. If the request is interrupted, the caller drains and stops it. */
  readonly isCanary?: boolean;
}

export interface Standing {
  /** "first": the request may proceed. "behind": it must yield to a later request. "over": it will not switch traffic. */
  readonly state: "first" | "behind" | "over";
  /** The request to yield to. Set if `state` is "behind". */
  readonly later?: RequestRow;
  /**
   * The time at which the request will have to yield if the later requests are still pending. Set only if `state` is
   * "first".
   */
  readonly recheckAt?: number;
}

export interface Activation {
  /** The decision. "not running" means that the deployment has stopped since the last check and must be started first. */
  readonly outcome: Decision | "not running";
  /** The previously live deployment. */
  readonly from?: string;
  readonly to: string;
  /** The environment's route version after the switch. */
  readonly routeVersion?: number;
}

/**
 * Locks the environment's row. This must be the first statement of any transaction whose decision depends on the live
 * deployment. If the database runs transactions concurrently, the statement waits for other transactions that hold the lock,
 * so that subsequent reads see their writes.
 */
export async function lockEnvironment(change: Change, environment: string): Promise<void> {
  await change
    .updateTable("environment")
    .set((row) => ({ routeVersion: row("routeVersion", "+", 0) }))
    .where("id", "=", environment)
    .execute();
}

/** Returns the decision that `activate` would make now. */
export async function foresee(
  reader: Reader,
  environment: string,
  request: ActivationRequest,
): Promise<Decision> {
  const { kind, seen } = request;
  const row = await environmentRow(reader, environment);
  return decideActivation({
    kind,
    seen,
    target: await numbered(reader, request.deployment),
    live: row.liveId === null ? undefined : await numbered(reader, row.liveId),
    heldUpTo: row.heldUpTo ?? undefined,
    overruledUpTo: row.overruledUpTo,
  });
}

/** Determines whether a request may continue. */
export async function standingOf(
  reader: Reader,
  environment: string,
  request: ActivationRequest,
  now: number,
): Promise<Standing> {
  const pending = await pendingRequests(reader, environment);
  const own = pending.find(({ id }) => id === request.id);
  if (request.isRecorded === true && own === undefined) return { state: "over" };
  if (await isObsolete(reader, environment, request)) return { state: "over" };
  const allLater = pending.filter((row) => own === undefined || isLater(row, own));
  const others = await withoutRollouts(reader, request.id, allLater);
  // A restart does not change which version is live, so it yields only to requests that need the environment's exclusive
  // handler.
  const times = others.map((row) =>
    row.isQueued === 1 ? now : request.kind === "wake" ? Infinity : (row.claimsAt ?? Infinity),
  );
  const later = others[times.findLastIndex((time) => time <= now)];
  if (later !== undefined) return { state: "behind", later };
  const recheckAt = Math.min(...times);
  return recheckAt === Infinity ? { state: "first" } : { state: "first", recheckAt };
}

async function isObsolete(reader: Reader, environment: string, request: ActivationRequest): Promise<boolean> {
  const row = await reader
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.status", "environment.isStopped"])
    .where("deployment.id", "=", request.deployment)
    .executeTakeFirst();
  if (row === undefined || isFinal(row.status)) return true;
  // Only a user may restart an environment that a user has stopped.
  if (request.kind === "wake" && request.isRecorded !== true && row.isStopped === 1) return true;
  const decision = await foresee(reader, environment, request);
  if (request.kind === "deploy") return decision !== "switch" || !UNDER_WAY.includes(row.status);
  return decision === "superseded" || (decision === "unchanged" && request.kind !== "wake");
}

export function interrupted(): TerminalError {
  return new TerminalError("Interrupted by a later request or a cancellation.", {
    code: "interrupted",
    status: 409,
  });
}

/**
 * Returns the result of a request that is "over". For a deploy request, also sets the deployment's final status.
 *
 * @throws TerminalError if the request was cancelled or its deployment has ended.
 */
export async function conclude(
  change: Change,
  environment: string,
  request: ActivationRequest,
  at: number,
): Promise<Activation> {
  const { id, kind, deployment } = request;
  const endedAs = (await findRequest(change, id))?.endedAs;
  if (endedAs === "cancelled") {
    const message = `The request to start ${deployment} was cancelled.`;
    throw new TerminalError(message, { code: "cancelled_by_user", status: 409 });
  }
  const { liveId, routeVersion } = await environmentRow(change, environment);
  const result = { to: deployment, routeVersion, ...(liveId === null ? {} : { from: liveId }) };
  // Stopping an environment does not clear `liveId`. If a stop has superseded this restart, `liveId` still matches, but the
  // outcome must not be "unchanged".
  const isOverruled = kind === "wake" && endedAs === "superseded";
  if (liveId === deployment && !isOverruled) return { ...result, outcome: "unchanged" };
  if (kind !== "deploy") return { outcome: "superseded", to: liveId ?? deployment, routeVersion };
  const isSuperseded = (await foresee(change, environment, request)) === "superseded";
  const isConcluded = await transition(
    change,
    isSuperseded && liveId !== null
      ? { deployment, from: UNDER_WAY, to: "superseded", at, supersededBy: liveId }
      : { deployment, from: ["queued", "building", "deploying", "verifying"], to: "stopped", at },
  );
  if (isConcluded) return { ...result, outcome: isSuperseded ? "superseded" : "held" };
  throw new TerminalError(`${deployment} is no longer in progress.`, { code: "ended", status: 409 });
}

/**
 * Routes an environment's traffic to a running deployment. Updates the live pointer, route, status and history in one
 * transaction. This is the point of no return: no later error may fail the deployment.
 *
 * @throws TerminalError "interrupted", unless the request's standing is "first".
 */
export async function activate(
  change: Change,
  environment: string,
  request: ActivationRequest,
  at: number,
): Promise<Activation> {
  const { id, kind, deployment, actor } = request;
  await lockEnvironment(change, environment);
  const made = await change.selectFrom("activation").selectAll().where("id", "=", id).executeTakeFirst();
  if (made !== undefined) {
    const { outcome, fromId, toId: to, routeVersion } = made;
    return { outcome: outcome as Decision, to, routeVersion, ...(fromId === null ? {} : { from: fromId }) };
  }

  if ((await standingOf(change, environment, request, at)).state !== "first") throw interrupted();
  const outcome = await foresee(change, environment, request);
  const row = await environmentRow(change, environment);
  const { routeVersion } = row;
  const result = { to: deployment, routeVersion, ...(row.liveId === null ? {} : { from: row.liveId }) };
  const isReady = await transition(change, { deployment, from: ["verifying"], to: "ready", at });
  if (!isReady) return { ...result, outcome: "not running" };

  await change
    .updateTable("environment")
    .set({
      routeVersion: routeVersion + 1,
      replacingId: null,
      isHandingOver: 0,
      isStopped: 0,
      liveId: deployment,
    })
    .where("id", "=", environment)
    .execute();
  const position = (await findRequest(change, id)) ?? { afterNumber: row.latestNumber, sequence: 0 };
  await endRequests(change, [{ id }], "succeeded");
  if (outcome !== "unchanged") {
    const endEarlier = kind === "promote" && outcome === "switch" ? overruleEarlier : supersedeEarlier;
    if (request.isRecorded === true) await endEarlier(change, environment, position);
    await noteHold(change, environment, request, position.afterNumber, at);
    await record(change, environment, request, { ...result, outcome }, at);
  } else if (request.isRecorded === true) {
    // A restart can reach the exclusive handler before a stop that was requested earlier. Supersede that stop.
    await supersedeEarlier(change, environment, position, ["stop"]);
  }
  await appendEvent(change, {
    at,
    projectId: row.projectId,
    environmentId: environment,
    deploymentId: deployment,
    kind: "activation",
    detail: { kind, outcome, from: row.liveId, actor },
  });
  // Audit only user actions. A deployment was already audited when it started. A restart caused by traffic or by restoring a
  // project is not a user action.
  const isDeed = kind === "wake" ? row.isStopped === 1 : kind !== "deploy" && outcome !== "unchanged";
  if (isDeed) {
    const { reason } = request;
    const detail = { from: row.liveId, ...(reason === undefined ? {} : { reason }) };
    await recordDeed(change, { at, actor, action: kind, target: deployment, detail });
  }
  return { ...result, outcome, routeVersion: routeVersion + 1 };
}

/** Stops a running deployment, unless it receives traffic or is about to. */
export async function stopUnvisited(
  change: Change,
  environment: string,
  deployment: string,
  at: number,
): Promise<"stopped" | "not running" | "visited"> {
  // Lock in the same transaction as the stop, because a concurrent activation may route traffic to the deployment.
  await lockEnvironment(change, environment);
  const { liveId, replacingId } = await environmentRow(change, environment);
  if (liveId === deployment || replacingId === deployment) return "visited";
  const isStopped = await transition(change, { deployment, from: ["ready"], to: "stopped", at });
  return isStopped ? "stopped" : "not running";
}

/**
 * Sets or clears the environment's rollback hold. A rollback sets the hold, which prevents deployments accepted before the
 * rollback from going live automatically. Any other traffic switch clears the hold.
 */
async function noteHold(
  change: Change,
  environment: string,
  { kind, actor, reason }: ActivationRequest,
  heldUpTo: number,
  at: number,
): Promise<void> {
  const hold =
    kind === "rollback"
      ? { heldUpTo, heldBy: actor, heldReason: reason ?? null, heldAt: at }
      : { heldUpTo: null, heldBy: null, heldReason: null, heldAt: null };
  await change.updateTable("environment").set(hold).where("id", "=", environment).execute();
}

async function record(
  change: Change,
  environmentId: string,
  { id, kind, actor, reason }: ActivationRequest,
  { outcome, from, to, routeVersion }: Required<Pick<Activation, "routeVersion">> & Activation,
  at: number,
): Promise<void> {
  await change.updateTable("deployment").set({ liveAt: at, removeAt: null }).where("id", "=", to).execute();
  await change
    .insertInto("activation")
    .values({
      id,
      environmentId,
      routeVersion: routeVersion + 1,
      kind,
      outcome,
      fromId: from ?? null,
      toId: to,
      actor,
      reason: reason ?? null,
      at,
    })
    .execute();
}

async function environmentRow(reader: Reader, id: string) {
  const row = await reader.selectFrom("environment").selectAll().where("id", "=", id).executeTakeFirst();
  if (row !== undefined) return row;
  throw new TerminalError(`The environment ${id} no longer exists.`, { code: "not_found", status: 404 });
}

async function numbered(reader: Reader, id: string) {
  const row = await reader
    .selectFrom("deployment")
    .select(["id", "number"])
    .where("id", "=", id)
    .executeTakeFirst();
  if (row !== undefined) return row;
  throw new TerminalError(`The deployment ${id} no longer exists.`, { code: "not_found", status: 404 });
}
