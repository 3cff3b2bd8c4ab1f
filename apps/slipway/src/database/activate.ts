import { TerminalError } from "@holdfast/sdk";

import { decideActivation, type ActivationKind, type Decision } from "../model/activation.ts";
import { UNDER_WAY } from "../model/deployment-status.ts";
import { recordDeed } from "./audit.ts";
import type { Change, Reader } from "./database.ts";
import { appendEvent } from "./event-log.ts";
import { transition } from "./transition.ts";

export interface ActivationRequest {
  /** The same id is the same switch, however often it is asked for. */
  readonly id: string;
  readonly kind: ActivationKind;
  readonly deployment: string;
  readonly actor: string;
  readonly reason?: string;
  /** With "rollback": what was live when the user asked for it. */
  readonly seen?: string;
}

export interface Activation {
  /** "not running": it has stopped since somebody looked. It has to be started first. */
  readonly outcome: Decision | "not running";
  /** What was live before. */
  readonly from?: string;
  readonly to: string;
  /** Of the environment, after a switch. */
  readonly routeVersion?: number;
}

/**
 * Has to be the first statement of a change that decides by what is live. Some databases let transactions run beside each other: then
 * this one waits for the others, and reads what they have written.
 */
async function lockEnvironment(change: Change, environment: string): Promise<void> {
  await change
    .updateTable("environment")
    .set((row) => ({ routeVersion: row("routeVersion", "+", 0) }))
    .where("id", "=", environment)
    .execute();
}

/** What `activate` would decide at this moment. */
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
  });
}

/**
 * Leads the visitors of an environment to a deployment that runs: pointer, route, status and record in one transaction. This is the
 * point of no return. Nothing that comes after it may fail a deployment.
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

  const outcome = await foresee(change, environment, request);
  const row = await environmentRow(change, environment);
  const { routeVersion } = row;
  const result = { to: deployment, routeVersion, ...(row.liveId === null ? {} : { from: row.liveId }) };
  if (outcome === "unchanged" && kind !== "wake") return { ...result, outcome };
  if (outcome === "superseded") {
    const by = row.liveId === null ? {} : { supersededBy: row.liveId };
    await transition(change, { deployment, from: UNDER_WAY, to: "superseded", at, ...by });
    return { ...result, outcome };
  }
  const isReady = await transition(change, { deployment, from: ["verifying"], to: "ready", at });
  if (outcome === "held") {
    if (!isReady) await transition(change, { deployment, from: ["queued", "building"], to: "stopped", at });
    return { ...result, outcome };
  }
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
  if (outcome !== "unchanged") await noteHold(change, environment, request, row.latestNumber, at);
  if (outcome !== "unchanged") await record(change, environment, request, { ...result, outcome }, at);
  await appendEvent(change, {
    at,
    projectId: row.projectId,
    environmentId: environment,
    deploymentId: deployment,
    kind: "activation",
    detail: { kind, outcome, from: row.liveId, actor },
  });
  // A deployment was recorded when it began. What visitors or a restored project start again, nobody has asked for.
  const isDeed = kind === "wake" ? row.isStopped === 1 : kind !== "deploy" && outcome !== "unchanged";
  if (isDeed) {
    const { reason } = request;
    const detail = { from: row.liveId, ...(reason === undefined ? {} : { reason }) };
    await recordDeed(change, { at, actor, action: kind, target: deployment, detail });
  }
  return { ...result, outcome, routeVersion: routeVersion + 1 };
}

/** Stops a deployment that runs, unless visitors are or will be led to it. */
export async function stopUnvisited(
  change: Change,
  environment: string,
  deployment: string,
  at: number,
): Promise<"stopped" | "not running" | "visited"> {
  // Locked in the transaction of the stop, because an activation may send visitors to the deployment at the same time.
  await lockEnvironment(change, environment);
  const { liveId, replacingId } = await environmentRow(change, environment);
  if (liveId === deployment || replacingId === deployment) return "visited";
  const isStopped = await transition(change, { deployment, from: ["ready"], to: "stopped", at });
  return isStopped ? "stopped" : "not running";
}

/** A roll back holds what is under way at this moment; everything else ends the hold. */
async function noteHold(
  change: Change,
  environment: string,
  { kind, actor, reason }: ActivationRequest,
  latestNumber: number,
  at: number,
): Promise<void> {
  const hold =
    kind === "rollback"
      ? { heldUpTo: latestNumber, heldBy: actor, heldReason: reason ?? null, heldAt: at }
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
  throw new TerminalError(`There is no environment ${id} any more.`, { code: "not_found", status: 404 });
}

async function numbered(reader: Reader, id: string) {
  const row = await reader
    .selectFrom("deployment")
    .select(["id", "number"])
    .where("id", "=", id)
    .executeTakeFirst();
  if (row !== undefined) return row;
  throw new TerminalError(`There is no deployment ${id} any more.`, { code: "not_found", status: 404 });
}
