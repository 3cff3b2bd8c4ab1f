/**
 * Interprets programs on the SDK's real context. What a program does and returns must be a function of its journal. So it only
 * asks the host within steps, and in nodes that end the attempt by throwing.
 */

import { CancelledError, PauseError, RetryableError, TerminalError } from "@holdfast/sdk";

import { interpretCall, interpretDeadlock, interpretForeign, interpretSend } from "./interpret-calls.ts";
import {
  interpretBroken,
  interpretFlicker,
  interpretLateWait,
  interpretLibrary,
} from "./interpret-library.ts";
import { increment, touchState } from "./interpret-state.ts";
import { interpretRun } from "./interpret-steps.ts";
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
/** Longer than anything that would let it end before the cancel arrives. */
const CANCELLED_WAIT = "1d";
const RETRY_AFTER_MS = 3_000;

/** Runs nodes one after another. The result lists theirs. */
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

async function interpret(scope: Scope, node: Node, place: string): Promise<unknown> {
  for (const verb of verbsOf(node)) note(scope, verb);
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

/** Only the first cancel interrupts a wait. After a later one the program throws by itself, so that each ends alike. */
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

/** The journal has it in the name of a sleep, so that an attempt which draws another is seen. */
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
  // Settled into a value at once: it may fail before it is awaited, and Node ends a process for that.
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
  // An accident ends the attempt. What a `finally` did then would be in the journal, and missing from the next attempt.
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
 * Returns the message of a terminal failure, which a handler may use. Any other error is retried, so it is thrown again. If all
 * branches of a `Promise.any` have failed terminally, the result has the messages of all.
 */
function terminalMessage(error: unknown): string {
  if (error instanceof TerminalError) return error.message;
  if (!(error instanceof AggregateError)) throw error;
  // A cancel rejects all of them with one error.
  return [...new Set(error.errors)].map(terminalMessage).join(ALTERNATIVE);
}

/** Between the failures of branches of which one had to succeed. */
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

/** The message of the error of a `throw`. */
export function thrown(place: string): string {
  return `thrown at ${place}`;
}

/** Even and odd attempts disagree about the name, so whichever is in the journal, every other attempt can go on. */
async function unstable(scope: Scope, place: string): Promise<string> {
  const name = `${scope.ctx.attempt % 2 === 0 ? "even" : "odd"} ${place}`;
  // Outside it is one step, whatever the handler calls it.
  return scope.ctx.run(
    name,
    ledgerStep(scope, place, () => place),
  );
}
