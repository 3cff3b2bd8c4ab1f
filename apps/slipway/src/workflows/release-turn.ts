/**
 * A lock that makes an environment's release commands run one at a time, without letting a hung command block a later
 * request.
 */

import { TerminalError, type Context } from "@holdfast/sdk";

import type { Reader } from "../database/database.ts";
import {
  findRequest,
  isLater,
  noteStart,
  requestsOf,
  updateRequest,
  type RequestRow,
} from "../database/requests.ts";
import { transition } from "../database/transition.ts";
import { UNDER_WAY } from "../model/deployment-status.ts";
import type { Machine } from "./machine.ts";
import { requireFirst, standing, until, whileFirst, type Claim, type Condition } from "./precedence.ts";

/** The default for `releaseGrace`. It is long, because stopping a migration that is merely slow does more harm than waiting. */
const RELEASE_GRACE_MS = 15 * 60_000;

/**
 * Runs the release command. Aborts the command's signal if the command must be stopped for a later request or a
 * cancellation. Settles only after the command has exited.
 */
export type RunCommand = (
  signal: AbortSignal,
  command: (signal: AbortSignal) => Promise<void>,
) => Promise<void>;

/**
 * Acquires the environment's release lock and calls `step`. If `step` fails, the caller must release the lock with
 * `standDown`.
 *
 * Crash safety: the lock is stored in the request's row. The lock must survive a Slipway crash, because a command in a
 * cluster keeps running while Slipway is down.
 */
export async function inReleaseTurn(
  ctx: Context,
  machine: Machine,
  claim: Claim,
  graceMs: number | undefined,
  step: (run: RunCommand) => Promise<void>,
): Promise<void> {
  await ctx.run("wait for other release commands", async ({ signal }) => {
    if (await holdsReleaseTurn(machine, claim)) return;
    await whileFirst(machine, claim, signal, (inner) => takeTurn(machine, claim, inner));
  });
  let running: Promise<unknown> = Promise.resolve();
  try {
    await step((signal, command) => {
      const ended = runStoppably(machine, claim, graceMs ?? RELEASE_GRACE_MS, signal, command);
      running = ended.catch(() => undefined);
      return ended;
    });
  } catch (error) {
    // A cancelled step throws before its function has returned, so wait for the command to exit.
    await ctx.cleanup((c) => c.run("wait for the release command to stop", async () => void (await running)));
    throw error;
  }
  await ctx.run("end release turn", () =>
    machine.database.change(async (change) => {
      await updateRequest(change, claim.request.id, { releasingSince: null });
      await noteStart(change, claim.request.id, machine.clock.now());
    }),
  );
}

export async function holdsReleaseTurn({ database }: Machine, { request }: Claim): Promise<boolean> {
  const own = await findRequest(database.read, request.id);
  return own !== undefined && own.releasingSince !== null;
}

async function takeTurn(machine: Machine, claim: Claim, signal: AbortSignal): Promise<void> {
  const { database, clock } = machine;
  const { id } = claim.request;
  const isFree = async (reader: Reader): Promise<boolean> =>
    releaseAhead(await requestsOf(reader, claim.environment), id) === undefined;
  await database.change((change) => updateRequest(change, id, { wantsRelease: 1 }));
  for (let isTaken = false; !isTaken;) {
    await until(machine, signal, async () => ({ isMet: await isFree(database.read) }));
    isTaken = await database.change(async (change) => {
      signal.throwIfAborted();
      requireFirst(await standing(machine, claim, change));
      if (!(await isFree(change))) return false;
      await updateRequest(change, id, { wantsRelease: 0, releasingSince: clock.now() });
      return true;
    });
  }
}

/**
 * Returns the request that the release command of request `id` must wait for. The newest waiting command runs first. No
 * command starts while a later request is starting, because an older migration could undo a newer one.
 */
export function releaseAhead(requests: readonly RequestRow[], id: string): RequestRow | undefined {
  const own = requests.find((row) => row.id === id);
  if (own === undefined || own.releasingSince !== null) return undefined;
  return (
    requests.find((row) => row.releasingSince !== null) ??
    requests.find(
      (row) => (row.wantsRelease === 1 || row.claimsAt !== null) && row.endedAs === null && isLater(row, own),
    )
  );
}

/** Returns a request other than `id` whose release command is running in the environment's exclusive handler. */
export function exclusiveRelease(requests: readonly RequestRow[], id: string): RequestRow | undefined {
  return requests.find((row) => row.id !== id && row.releasingSince !== null && row.isQueued === 1);
}

async function runStoppably(
  machine: Machine,
  claim: Claim,
  graceMs: number,
  signal: AbortSignal,
  command: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = new AbortController();
  const both = AbortSignal.any([signal, stop.signal]);
  let reason: TerminalError | undefined;
  const check = async (): Promise<Condition> => {
    const found = await reasonToStop(machine, claim, graceMs);
    if (!(found instanceof TerminalError)) return { isMet: false, recheckAt: found };
    reason = found;
    stop.abort(found);
    return { isMet: true };
  };
  try {
    await check();
    both.throwIfAborted();
    until(machine, both, check).catch(() => undefined);
    await command(both);
  } catch (error) {
    if (reason === undefined || signal.aborted) throw error;
    const { deployment } = claim.request;
    const failure = { code: "superseded_by_newer", message: reason.message } as const;
    const wanted = {
      deployment,
      from: UNDER_WAY,
      to: "superseded",
      at: machine.clock.now(),
      failure,
    } as const;
    await machine.database.change((change) => transition(change, wanted));
    throw reason;
  } finally {
    stop.abort();
  }
}

/**
 * Returns an error if the command must stop now. Otherwise, returns the time at which the command must stop, or undefined if
 * it has no deadline.
 */
async function reasonToStop(
  { database, clock }: Machine,
  { environment, request }: Claim,
  graceMs: number,
): Promise<TerminalError | number | undefined> {
  const own = await findRequest(database.read, request.id);
  if (own === undefined && request.isRecorded !== true) return undefined;
  if (own === undefined || own.endedAs === "cancelled") {
    const message = `The release command of ${request.deployment} was cancelled.`;
    return new TerminalError(message, { code: "cancelled_by_user", status: 409 });
  }
  const isBlocked = (row: RequestRow): boolean =>
    row.wantsRelease === 1 || (own.isQueued === 1 && (row.isQueued === 1 || row.claimsAt !== null));
  const later = (await requestsOf(database.read, environment)).find(
    (row) => row.endedAs === null && isLater(row, own) && isBlocked(row),
  );
  if (later === undefined) return undefined;
  const deadline = (own.releasingSince ?? 0) + graceMs;
  if (clock.now() < deadline) return deadline;
  return new TerminalError(
    `The release command of ${request.deployment} was stopped for a later request (${later.kind} by ${later.actor}), because it ran ` +
      `longer than "releaseGrace" (${graceMs / 1_000} s). Changes that it had already made remain.`,
    { code: "superseded_by_newer", status: 409 },
  );
}
