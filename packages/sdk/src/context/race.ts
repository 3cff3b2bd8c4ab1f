/**
 * Implements `ctx.race`. The winner is the operation whose result is first in the journal, so it does not depend on how far
 * a replay has read when the race starts.
 */
import { MessageType } from "@holdfast/protocol";

import type { RaceOptions } from "../context.ts";
import { RACE_OPTION_KEYS } from "../definition/option-names.ts";
import { CancelledError, describeArg, UsageError } from "../errors.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import {
  excludeRaceFromUseCount,
  suppressUnhandledRejection,
  derivedPromiseOrigin,
} from "../replay/derived-promise.ts";
import { DurablePromise, DurableOp } from "../replay/durable-operations.ts";
import { checkCtxOptions } from "../replay/option-checks.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { StepRunner } from "../replay/step-runner.ts";
import { DurableNamedPromise } from "./named-promise.ts";

interface Contestant {
  readonly promise: Promise<unknown>;
  readonly operation: DurableOp;
}

export function raceDurableOperations(
  session: HandlerSession,
  input: unknown,
  options: RaceOptions | undefined,
  entry: StackCutoffFn,
): Promise<unknown> {
  checkCtxOptions(session, options, RACE_OPTION_KEYS, "ctx.race");
  const values = Symbol.iterator in Object(input) ? [...(input as Iterable<unknown>)] : [];
  for (const value of values) if (value instanceof Promise) suppressUnhandledRejection(value);
  if (session.isStopped) return session.lifecycle.rejectOperation("sleep", "", undefined).promise;
  if (values.length === 0)
    throw new UsageError(
      'ctx.race requires at least one operation: ctx.race([ctx.signal("stop"), ctx.sleep("1h")]).',
    );
  const contestants = values.map(toContestant);
  const cancels = options?.cancelLosers === true;
  if (
    cancels &&
    session.start.endsCalls !== true &&
    contestants.some(({ operation }) => operation.kind === "call")
  )
    throw new UsageError("This server cannot cancel the calls that lose a race. Upgrade the server.");
  return run(session, contestants, cancels ? entry : undefined);
}

function toContestant(value: unknown, index: number): Contestant {
  const promise = (
    value instanceof DurableNamedPromise ? value.then((same) => same) : value
  ) as Promise<unknown>;
  const link = derivedPromiseOrigin(promise);
  const operation = promise instanceof DurablePromise ? promise.operation : link?.source;
  if (promise !== value) suppressUnhandledRejection(promise);
  // Development warnings link other promises to a source that is only a counter.
  if (operation instanceof DurableOp && operation.kind !== "state") return { promise, operation };
  throw new UsageError(
    `ctx.race cannot use the item at index ${index} (${describeArg(value)}). Pass the promise of one step, call, sleep or wait, optionally with .then(). ` +
      "To race an async function, a transaction or another race, move it into a handler and pass ctx.call.",
  );
}

/** `cancelledBy` is set if the losers are cancelled. */
async function run(
  session: HandlerSession,
  contestants: readonly Contestant[],
  cancelledBy: StackCutoffFn | undefined,
): Promise<unknown> {
  for (const { promise, operation } of contestants) {
    excludeRaceFromUseCount(promise);
    operation.isExempt = true;
  }
  let first = earliest(session, contestants);
  if (first === undefined) {
    // The session delivers one result at a time, so the losers are paused before a second one can arrive.
    const arrival = Promise.withResolvers<void>();
    const parts = contestants.flatMap(({ operation }) => operation.parts);
    for (const part of parts) part.enterRace(arrival.resolve);
    await arrival.promise;
    for (const part of parts) part.races?.delete(arrival.resolve);
    first = earliest(session, contestants) as Winner;
  }
  const { contestant: winner, part } = first;
  if (part.isCancelled) return await winner.promise;
  session.callPositions.raceWon(part.awaits);
  part.resume();
  session.namedSignals.deliverTo(part);
  // Count the race as a use now, so that another race of this round does not pause the winner.
  winner.operation.use();
  for (const { operation } of contestants) {
    if (operation === winner.operation) continue;
    if (operation.uses === 0 && (operation.races?.size ?? 0) === 0)
      for (const each of operation.parts) session.pause(each);
    if (cancelledBy !== undefined) cancel(session, operation, cancelledBy);
  }
  return await winner.promise;
}

type Winner = { readonly contestant: Contestant; readonly part: DurableOp; readonly position: number };

function earliest({ namedSignals }: HandlerSession, contestants: readonly Contestant[]): Winner | undefined {
  let first: Winner | undefined;
  for (const contestant of contestants) {
    for (const part of contestant.operation.parts) {
      const position = part.position ?? namedSignals.positionFor(part);
      if (position === undefined) continue;
      // A message that a loser has returned is also available to other waits. The loser can receive no other one.
      const isOwn = position === part.position && first?.part.position === undefined;
      if (first === undefined || position < first.position || (position === first.position && isOwn))
        first = { contestant, part, position };
    }
  }
  return first;
}

/** A call is cancelled even if it has a result, because a replay may know of the result earlier than the first run did. */
function cancel(session: HandlerSession, operation: DurableOp, entry: StackCutoffFn): void {
  const { kind, awaits, step } = operation;
  (step as StepRunner | undefined)?.cancel(
    new CancelledError("Cancelled, because another operation won the race", "race"),
  );
  if (kind !== "call" || awaits.kind !== "completion") return;
  if (session.issue({ type: MessageType.CancelCalls, call: awaits.id }, entry) !== undefined)
    operation.isCancelledLoser = true;
}
