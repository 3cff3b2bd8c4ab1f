/** Makes a request's steps wait for later requests and yield to them. See `database/requests.ts` for the rules. */

import { TerminalError } from "@holdfast/sdk";

import { interrupted, standingOf, type ActivationRequest, type Standing } from "../database/activate.ts";
import type { Reader } from "../database/database.ts";
import { findRequest, isLater, requestsToStart, suspendStart, updateRequest } from "../database/requests.ts";
import { allowWake } from "../database/transition.ts";
import { failureOf, giveUp } from "./give-up.ts";
import type { Machine } from "./machine.ts";

/** A request and its environment, as passed to the request's steps. */
export interface Claim {
  readonly environment: string;
  readonly request: ActivationRequest;
  /** If true, the deployment starts without its missing regions, provided that one region remains. */
  readonly skipsMissingRegions?: boolean;
}

export interface Condition {
  readonly isMet: boolean;
  /** The time at which the condition can change without a database change, in epoch milliseconds. */
  readonly recheckAt?: number | undefined;
}

export function standing(machine: Machine, claim: Claim, reader: Reader = machine.database.read) {
  return standingOf(reader, claim.environment, claim.request, machine.clock.now());
}

/** @throws TerminalError "interrupted", unless the request may continue. */
export function requireFirst({ state }: Standing): void {
  if (state !== "first") throw interrupted();
}

/** Resolves when the condition is met. It is checked after every change in the database. */
export async function until(
  { database, clock }: Machine,
  signal: AbortSignal,
  check: () => Promise<Condition>,
): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const changed = new AbortController();
    const wake = (): void => changed.abort();
    const woken = new Promise((resolve) => changed.signal.addEventListener("abort", resolve));
    const stopListening = database.onChange(wake);
    signal.addEventListener("abort", wake);
    try {
      const { isMet, recheckAt } = await check();
      if (isMet) return;
      if (recheckAt !== undefined && !changed.signal.aborted)
        clock.sleep(Math.max(0, recheckAt - clock.now()), changed.signal).then(wake, () => undefined);
      await woken;
    } finally {
      stopListening();
      signal.removeEventListener("abort", wake);
    }
  }
}

/**
 * Runs `work` until it finishes, or until the request has to yield or has ended. In the latter case, aborts the signal
 * passed to `work` and does not wait for `work` to return.
 *
 * Crash safety: the reason to yield is stored in the database, so a step that reruns after a crash sees it before doing
 * anything.
 *
 * @throws TerminalError "interrupted".
 */
export async function whileFirst<Result>(
  machine: Machine,
  claim: Claim,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  requireFirst(await standing(machine, claim));
  const done = new AbortController();
  const both = AbortSignal.any([signal, done.signal]);
  const overtaken = until(machine, both, async () => {
    const { state, recheckAt } = await standing(machine, claim);
    return { isMet: state !== "first", recheckAt };
  });
  try {
    return await Promise.race([overtaken.then(() => Promise.reject(interrupted())), work(both)]);
  } catch (error) {
    // The error may mean that a later request stopped the instances, and the region noticed first. Report an interruption in
    // that case.
    if (!signal.aborted) requireFirst(await standing(machine, claim));
    throw error;
  } finally {
    done.abort();
  }
}

export function isInterruption(error: unknown): boolean {
  return error instanceof TerminalError && error.code === "interrupted";
}

/**
 * Stops the instances that a request has started. If `error` is an interruption, the request can resume later. Any other
 * error fails the request.
 */
export async function standDown(
  machine: Machine,
  { environment, request }: Claim,
  error: unknown,
): Promise<void> {
  const { database, desired, clock } = machine;
  const { id, deployment } = request;
  if (!isInterruption(error)) await giveUp(machine, deployment, failureOf(error));
  await database.change(async (change) => {
    const own = await findRequest(change, id);
    const failed = !isInterruption(error) && own?.endedAs === null ? ({ endedAs: "failed" } as const) : {};
    await updateRequest(change, id, { isQueued: 0, wantsRelease: 0, releasingSince: null, ...failed });
    const others = await requestsToStart(change, deployment);
    const isTakenOver = own !== undefined && others.some((row) => row.kind !== "wake" && isLater(row, own));
    // If the deployment was replacing the live version, always stop its instances, even if a later request needs them. The
    // live version may restart before that request runs.
    const place = await change
      .selectFrom("environment")
      .select("replacingId")
      .where("id", "=", environment)
      .executeTakeFirst();
    if (!isTakenOver || place?.replacingId === deployment) await suspendStart(change, request, clock.now());
    if (request.kind === "wake") await allowWake(change, deployment);
  });
  await desired.apply();
}
