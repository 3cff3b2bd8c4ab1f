/**
 * Interprets programs using the SDK's real context. A program's behavior and result must depend only on its journal. The
 * interpreter therefore calls the host only inside steps, and in nodes that end the attempt by throwing.
 */

import { CancelledError, PauseError, RetryableError, TerminalError } from "@holdfast/sdk";

import {
  interpretCall,
  interpretDeadlock,
  interpretForeign,
  interpretRace,
  interpretSend,
} from "./interpret-calls.ts";
import {
  interpretBroken,
  interpretFlicker,
  interpretLateWait,
  interpretLibrary,
} from "./interpret-library.ts";
import { increment, touchState } from "./interpret-state.ts";
import { interpretRun } from "./interpret-steps.ts";
import { emitEvent, touchList, waitForEvent, writeStream } from "./interpret-streams.ts";
import {
  interpretAwakeable,
  interpretPromiseTouch,
  interpretPromiseWait,
  interpretSendSignal,
  interpretSettleAwakeable,
  interpretSignal,
  interpretSignalRace,
} from "./interpret-waits.ts";
import {
  type BranchesNode,
  type Node,
  type OverlapNode,
  type ReadNode,
  type SleepNode,
  type ThrowNode,
  type TryNode,
} from "./program.ts";
import { useDefaults } from "./schemas.ts";
import { cut, duration, ledgerStep, note, type Scope } from "./scope.ts";
import { verbsOf } from "./verbs.ts";

export const SLEPT = "slept";
/** The duration of a sleep that a cancellation must interrupt. It is long enough that the cancellation always arrives first. */
const CANCELLED_WAIT = "1d";
const RETRY_AFTER_MS = 3_000;

/** Runs nodes sequentially and returns their results. */
export async function interpretBody(scope: Scope, body: readonly Node[], place: string): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const [index, node] of body.entries()) {
    const own = node.place ?? within(place, index);
    if (node.asks !== undefined && !scope.ctx.since(node.asks))
      throw new Error(`ctx.since("${node.asks}") is false in code that has never changed`);
    if (node.since === undefined) results.push(await interpret(scope, node, own));
    else if (scope.ctx.since(node.since)) await interpret(scope, node, own);
  }
  return results;
}

export function within(place: string, index: number | string): string {
  return place === "" ? String(index) : `${place}.${index}`;
}

function interpret(scope: Scope, node: Node, place: string): Promise<unknown> {
  for (const verb of verbsOf(node)) note(scope, verb);
  return perform(scope, node, place);
}

async function perform(scope: Scope, node: Node, place: string): Promise<unknown> {
  switch (node.kind) {
    case "run":
      return interpretRun(scope, node, place);
    case "sleep":
      return sleep(scope, node, place);
    case "call":
      return interpretCall(scope, node, place);
    case "send":
      return interpretSend(scope, node, place);
    case "foreign":
      return interpretForeign(scope, node);
    case "deadlock":
      return interpretDeadlock(scope, node, place);
    case "cancel-self":
      return cancelSelf(scope);
    case "awakeable":
      return interpretAwakeable(scope, node, place);
    case "settle-awakeable":
      return interpretSettleAwakeable(scope, node);
    case "signal":
      return interpretSignal(scope, node, place);
    case "signal-race":
      return interpretSignalRace(scope, node, place);
    case "send-signal":
      return interpretSendSignal(scope);
    case "promise-wait":
      return interpretPromiseWait(scope, node, place);
    case "promise-touch":
      return interpretPromiseTouch(scope, node);
    case "state":
      return touchState(scope, node);
    case "increment":
      return increment(scope);
    case "read":
      return read(scope, node, place);
    case "branches":
      return branch(scope, node, place);
    case "overlap":
      return overlap(scope, node, place);
    case "loop":
      return loop(scope, node, place);
    case "try":
      return attempt(scope, node, place);
    case "cleanup":
      return scope.ctx.cleanup((ctx) => interpretBody({ ...scope, ctx }, node.body, place));
    case "recorded-race":
      return interpretRace(scope, node, place);
    case "throw":
      return fail(scope, node, place);
    case "broken":
      return interpretBroken(scope, node, place);
    case "flicker":
      return interpretFlicker(scope, place);
    case "library":
      return interpretLibrary(scope, node, place);
    case "late-wait":
      return interpretLateWait(scope, node, place);
    case "stream":
      return writeStream(scope, node, place);
    case "list":
      return touchList(scope, node, place);
    case "emit":
      return emitEvent(scope, node, place);
    case "wait-for":
      return waitForEvent(scope, node, place);
    case "unstable":
      return unstable(scope, place);
  }
}

async function sleep({ ctx }: Scope, { ms, named, until, isCut }: SleepNode, place: string): Promise<string> {
  const name = isCut === true ? cut(`sleep ${place}`) : `sleep ${place}`;
  const given = named ? [name] : [];
  if (until === true) await ctx.sleepUntil(new Date((await ctx.date.now()) + ms), ...given);
  else await ctx.sleep(duration(ms), ...given);
  return SLEPT;
}

/**
 * Cancels the current invocation. Only the first cancellation interrupts a wait. After a later cancellation, this function
 * throws `CancelledError` itself, so that the result is the same.
 */
async function cancelSelf(scope: Scope): Promise<string> {
  const { ctx, hasCancelledItself = false } = scope;
  scope.hasCancelledItself = true;
  ctx.cancel(ctx.invocationId);
  await ctx.sleep(hasCancelledItself ? "1s" : CANCELLED_WAIT);
  if (hasCancelledItself) throw new CancelledError();
  return SLEPT;
}

async function read(scope: Scope, { what }: ReadNode, place: string): Promise<unknown> {
  const { ctx } = scope;
  switch (what) {
    case "date":
      return ctx.date.now();
    case "random":
      return drawn(scope, ctx.random(), place);
    case "uuid":
      return drawn(scope, ctx.uuid(), place);
    case "default":
      return useDefaults(scope, place);
    case "log":
      ctx.log.info(`at ${place}`, { place });
      return "logged";
    case "about":
      return [ctx.key, ctx.idempotencyKey ?? "", ctx.headers.get("x-program") ?? "", ctx.abortSignal.aborted];
  }
}

/** Records a random value in the name of a sleep, so that a replay with a different value is detected. */
async function drawn<Value>({ ctx }: Scope, value: Value, place: string): Promise<Value> {
  await ctx.sleep(duration(1), `drew ${String(value)} at ${place}`);
  return value;
}

function branch(scope: Scope, { join, branches }: BranchesNode, place: string): Promise<unknown> {
  const running = branches.map((body, index) => interpretBody(scope, body, within(place, index)));
  switch (join) {
    case "all":
      return Promise.all(running);
    case "race":
      return Promise.race(running);
    case "all-settled":
      return allSettled(running);
    case "any":
      return Promise.any(running);
  }
}

async function allSettled(running: ReadonlyArray<Promise<unknown>>): Promise<unknown[]> {
  return (await Promise.allSettled(running)).map((ended) => {
    if (ended.status === "fulfilled") return ["ok", ended.value];
    return ["failed", terminalMessage(ended.reason)];
  });
}

async function overlap(scope: Scope, { first, meanwhile }: OverlapNode, place: string): Promise<unknown> {
  // Handle the promise immediately. It may reject before it is awaited, and an unhandled rejection terminates Node.
  const begun = Promise.allSettled([interpret(scope, first, within(place, "first"))]);
  const between = await interpretBody(scope, meanwhile, place);
  const [ended] = await begun;
  if (ended.status === "rejected") throw ended.reason;
  return [ended.value, between];
}

async function loop(
  scope: Scope,
  { times, body }: { readonly times: number; readonly body: readonly Node[] },
  place: string,
): Promise<unknown[]> {
  const rounds: unknown[] = [];
  for (let round = 0; round < times; round++)
    rounds.push(await interpretBody(scope, body, within(place, `r${round}`)));
  return rounds;
}

async function attempt(scope: Scope, node: TryNode, place: string): Promise<unknown> {
  const outcome = await Promise.allSettled([rescued(scope, node, place)]);
  const [ended] = outcome;
  // Rethrow a retryable error before running `always`. Otherwise the commands of `always` would be journaled, and the next
  // attempt would not issue them.
  if (ended.status === "rejected") terminalMessage(ended.reason);
  const after =
    node.always === undefined ? [] : [await interpretBody(scope, node.always, within(place, "always"))];
  if (ended.status === "rejected") throw ended.reason;
  return [ended.value, ...after];
}

async function rescued(scope: Scope, node: TryNode, place: string): Promise<unknown> {
  try {
    return await interpretBody(scope, node.body, within(place, "try"));
  } catch (error) {
    if (node.rescue === undefined) throw error;
    const message = terminalMessage(error);
    return [`caught ${message}`, await interpretBody(scope, node.rescue, within(place, "catch"))];
  }
}

/**
 * Returns the message of a terminal failure, which a handler may act on. Rethrows any other error so that it is retried. If
 * all branches of a `Promise.any` failed terminally, returns their messages joined.
 */
function terminalMessage(error: unknown): string {
  if (error instanceof TerminalError) return error.message;
  if (!(error instanceof AggregateError)) throw error;
  // A cancellation rejects all branches with the same error.
  return [...new Set(error.errors)].map(terminalMessage).join(ALTERNATIVE);
}

/** Separates the failure messages of the branches of a `Promise.any`. */
export const ALTERNATIVE = "; ";

async function fail(scope: Scope, node: ThrowNode, place: string): Promise<string> {
  const { ctx, host } = scope;
  const { error, times } = node;
  const message = thrown(place);
  if (error === "terminal") throw new TerminalError(message, { code: "thrown", status: 418 });
  const name = `before ${place}`;
  if (node.first !== true)
    await ctx.run(
      name,
      ledgerStep(scope, name, () => place),
    );
  if (!host.fails(ctx.invocationId, place, times)) return "passed";
  if (error === "ordinary") throw new Error(message);
  if (error === "retryable") throw new RetryableError(message, { retryAfter: RETRY_AFTER_MS });
  throw new PauseError(message);
}

/** Returns the error message of a `throw` node. */
export function thrown(place: string): string {
  return `thrown at ${place}`;
}

/**
 * Runs a step whose name differs between even and odd attempts. Whichever name is in the journal, every second attempt
 * matches it.
 */
async function unstable(scope: Scope, place: string): Promise<string> {
  const name = `${scope.ctx.attempt % 2 === 0 ? "even" : "odd"} ${place}`;
  // The ledger sees a single step, regardless of the name that the handler uses.
  return scope.ctx.run(
    name,
    ledgerStep(scope, place, () => place),
  );
}
