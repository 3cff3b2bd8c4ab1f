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
import { withLoneSurrogate, duration, ledgerStep, recordVerb, type Scope } from "./scope.ts";
import { verbsOf } from "./verbs.ts";

export const SLEPT = "slept";
/** The duration of a sleep that a cancellation must interrupt. It is long enough that the cancellation always arrives first. */
const CANCELLED_WAIT = "1d";
const RETRY_AFTER_MS = 3_000;

/** Runs nodes sequentially and returns their results. */
export async function interpretBody(scope: Scope, body: readonly Node[], path: string): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const [index, node] of body.entries()) {
    const own = node.place ?? childPath(path, index);
    if (node.asks !== undefined && !scope.ctx.since(node.asks))
      throw new Error(`ctx.since("${node.asks}") is false in code that has never changed`);
    if (node.since === undefined) results.push(await interpret(scope, node, own));
    else if (scope.ctx.since(node.since)) await interpret(scope, node, own);
  }
  return results;
}

export function childPath(path: string, index: number | string): string {
  return path === "" ? String(index) : `${path}.${index}`;
}

function interpret(scope: Scope, node: Node, path: string): Promise<unknown> {
  for (const verb of verbsOf(node)) recordVerb(scope, verb);
  return perform(scope, node, path);
}

async function perform(scope: Scope, node: Node, path: string): Promise<unknown> {
  switch (node.kind) {
    case "run":
      return interpretRun(scope, node, path);
    case "sleep":
      return sleep(scope, node, path);
    case "call":
      return interpretCall(scope, node, path);
    case "send":
      return interpretSend(scope, node, path);
    case "foreign":
      return interpretForeign(scope, node);
    case "deadlock":
      return interpretDeadlock(scope, node, path);
    case "cancel-self":
      return cancelSelf(scope);
    case "awakeable":
      return interpretAwakeable(scope, node, path);
    case "settle-awakeable":
      return interpretSettleAwakeable(scope, node);
    case "signal":
      return interpretSignal(scope, node, path);
    case "signal-race":
      return interpretSignalRace(scope, node, path);
    case "send-signal":
      return interpretSendSignal(scope);
    case "promise-wait":
      return interpretPromiseWait(scope, node, path);
    case "promise-touch":
      return interpretPromiseTouch(scope, node);
    case "state":
      return touchState(scope, node);
    case "increment":
      return increment(scope);
    case "read":
      return read(scope, node, path);
    case "branches":
      return branch(scope, node, path);
    case "overlap":
      return overlap(scope, node, path);
    case "loop":
      return loop(scope, node, path);
    case "try":
      return attempt(scope, node, path);
    case "cleanup":
      return scope.ctx.cleanup((ctx) => interpretBody({ ...scope, ctx }, node.body, path));
    case "recorded-race":
      return interpretRace(scope, node, path);
    case "throw":
      return fail(scope, node, path);
    case "broken":
      return interpretBroken(scope, node, path);
    case "flicker":
      return interpretFlicker(scope, path);
    case "library":
      return interpretLibrary(scope, node, path);
    case "late-wait":
      return interpretLateWait(scope, node, path);
    case "stream":
      return writeStream(scope, node, path);
    case "list":
      return touchList(scope, node, path);
    case "emit":
      return emitEvent(scope, node, path);
    case "wait-for":
      return waitForEvent(scope, node, path);
    case "unstable":
      return unstable(scope, path);
  }
}

async function sleep({ ctx }: Scope, { ms, named, until, isCut }: SleepNode, path: string): Promise<string> {
  const name = isCut === true ? withLoneSurrogate(`sleep ${path}`) : `sleep ${path}`;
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

async function read(scope: Scope, { what }: ReadNode, path: string): Promise<unknown> {
  const { ctx } = scope;
  switch (what) {
    case "date":
      return ctx.date.now();
    case "random":
      return drawn(scope, ctx.random(), path);
    case "uuid":
      return drawn(scope, ctx.uuid(), path);
    case "default":
      return useDefaults(scope, path);
    case "log":
      ctx.log.info(`at ${path}`, { place: path });
      return "logged";
    case "about":
      return [ctx.key, ctx.idempotencyKey ?? "", ctx.headers.get("x-program") ?? "", ctx.abortSignal.aborted];
  }
}

/** Records a random value in the name of a sleep, so that a replay with a different value is detected. */
async function drawn<Value>({ ctx }: Scope, value: Value, path: string): Promise<Value> {
  await ctx.sleep(duration(1), `drew ${String(value)} at ${path}`);
  return value;
}

function branch(scope: Scope, { join, branches }: BranchesNode, path: string): Promise<unknown> {
  const running = branches.map((body, index) => interpretBody(scope, body, childPath(path, index)));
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

async function overlap(scope: Scope, { first, meanwhile }: OverlapNode, path: string): Promise<unknown> {
  // Handle the promise immediately. It may reject before it is awaited, and an unhandled rejection terminates Node.
  const started = Promise.allSettled([interpret(scope, first, childPath(path, "first"))]);
  const between = await interpretBody(scope, meanwhile, path);
  const [ended] = await started;
  if (ended.status === "rejected") throw ended.reason;
  return [ended.value, between];
}

async function loop(
  scope: Scope,
  { times, body }: { readonly times: number; readonly body: readonly Node[] },
  path: string,
): Promise<unknown[]> {
  const rounds: unknown[] = [];
  for (let round = 0; round < times; round++)
    rounds.push(await interpretBody(scope, body, childPath(path, `r${round}`)));
  return rounds;
}

async function attempt(scope: Scope, node: TryNode, path: string): Promise<unknown> {
  const outcome = await Promise.allSettled([rescued(scope, node, path)]);
  const [ended] = outcome;
  // Rethrow a retryable error before running `always`. Otherwise the commands of `always` would be journaled, and the next
  // attempt would not issue them.
  if (ended.status === "rejected") terminalMessage(ended.reason);
  const after =
    node.always === undefined ? [] : [await interpretBody(scope, node.always, childPath(path, "always"))];
  if (ended.status === "rejected") throw ended.reason;
  return [ended.value, ...after];
}

async function rescued(scope: Scope, node: TryNode, path: string): Promise<unknown> {
  try {
    return await interpretBody(scope, node.body, childPath(path, "try"));
  } catch (error) {
    if (node.rescue === undefined) throw error;
    const message = terminalMessage(error);
    return [`caught ${message}`, await interpretBody(scope, node.rescue, childPath(path, "catch"))];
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

async function fail(scope: Scope, node: ThrowNode, path: string): Promise<string> {
  const { ctx, host } = scope;
  const { error, times } = node;
  const message = thrownMessage(path);
  if (error === "terminal") throw new TerminalError(message, { code: "thrown", status: 418 });
  const name = `before ${path}`;
  if (node.first !== true)
    await ctx.run(
      name,
      ledgerStep(scope, name, () => path),
    );
  if (!host.fails(ctx.invocationId, path, times)) return "passed";
  if (error === "ordinary") throw new Error(message);
  if (error === "retryable") throw new RetryableError(message, { retryAfter: RETRY_AFTER_MS });
  throw new PauseError(message);
}

/** Returns the error message of a `throw` node. */
export function thrownMessage(path: string): string {
  return `thrown at ${path}`;
}

/**
 * Runs a step whose name differs between even and odd attempts. Whichever name is in the journal, every second attempt
 * matches it.
 */
async function unstable(scope: Scope, path: string): Promise<string> {
  const name = `${scope.ctx.attempt % 2 === 0 ? "even" : "odd"} ${path}`;
  // The ledger sees a single step, regardless of the name that the handler uses.
  return scope.ctx.run(
    name,
    ledgerStep(scope, path, () => path),
  );
}
