/** Interprets waits for awakeables, signals and workflow promises, and the operations that settle them. */

import { TerminalError, type Wait } from "@holdfast/sdk";

import {
  isAlwaysRejected,
  OWN_KEY,
  type AwakeableNode,
  type RuntimeIds,
  type Node,
  type Program,
  type PromiseTouchNode,
  type PromiseWaitNode,
  type SettleAwakeableNode,
  type SignalNode,
  type SignalRaceNode,
  type Target,
} from "./program.ts";
import { addressOf, duration, ledgerStep, requireFeature, withRuntimeIds, type Scope } from "./scope.ts";

export const AWAKENED = "awakened";
export const TIMED_OUT = "timed out";
/** The error message of rejected awakeables and promises. */
export const REJECTED = "rejected by another";

export async function interpretAwakeable(scope: Scope, node: AwakeableNode, path: string): Promise<unknown> {
  const { ctx } = scope;
  const { id, promise } = ctx.awakeable<string>();
  const outcome =
    node.timeoutMs === 0
      ? promise
      : Promise.race([promise, ctx.sleep(duration(node.timeoutMs), `limit ${path}`).then(() => TIMED_OUT)]);
  // `outcome` may reject while `settleAwakeable` is still running, so it needs a rejection handler from the start.
  const [ended, asked] = await Promise.allSettled([outcome, settleAwakeable(scope, node, id, path)]);
  if (ended.status === "rejected") throw ended.reason;
  if (asked.status === "rejected") throw asked.reason;
  return ended.value;
}

async function settleAwakeable(scope: Scope, node: AwakeableNode, id: string, path: string): Promise<void> {
  const { reject } = node;
  switch (node.by) {
    case "nobody":
      return;
    case "self":
      complete(scope, id, reject);
      return;
    case "outside":
      await handOver(scope, path, () => scope.host.handOver({ kind: "awakeable", id, reject }));
      return;
    case "sent":
    case "called":
      await pass(scope, node.by, { kind: "settle-awakeable", reject }, { awakeable: id }, path);
  }
}

function complete({ ctx }: Scope, id: string, reject: boolean): void {
  if (reject) ctx.rejectAwakeable(id, REJECTED);
  else ctx.resolveAwakeable(id, AWAKENED);
}

/**
 * Asks an external client to settle an awakeable or promise. The client might never do so, so the wait must be able to end
 * without it.
 */
async function handOver(scope: Scope, path: string, ask: () => void): Promise<void> {
  const name = `hand over ${path}`;
  await scope.ctx.run(name, ledgerStep(scope, name, ask));
}

/**
 * Calls or sends another program that does the settling. That program does nothing else and takes no lock, because the
 * invocations that are waiting for it might hold locks.
 */
async function pass(
  scope: Scope,
  by: "sent" | "called",
  node: Node,
  given: RuntimeIds,
  path: string,
): Promise<void> {
  const program: Program = withRuntimeIds({ target: { service: "plain" }, body: [node] }, given);
  await ask(scope, by, program, path);
}

async function ask(scope: Scope, by: "sent" | "called", program: Program, path: string): Promise<void> {
  const { ref, key } = addressOf(scope, program.target, path);
  if (by === "called") await scope.ctx.call(ref, ...key, program);
  else await scope.ctx.send(ref, ...key, program);
}

export function interpretSettleAwakeable(scope: Scope, { reject }: SettleAwakeableNode): string {
  complete(scope, scope.given.awakeable ?? "", reject);
  return "settled";
}

export async function interpretSignal(scope: Scope, node: SignalNode, path: string): Promise<unknown[]> {
  const { ctx } = scope;
  // Include the place to make the name unique. Two waits for the same name would consume each other's values.
  const name = `signal ${path}`;
  if (node.by !== "nobody")
    await haveSent(
      scope,
      node.by,
      Array.from({ length: node.times }, () => name),
      path,
    );
  const values: unknown[] = [];
  for (let round = 0; round < node.times; round++) {
    if (node.timeoutMs === 0) values.push(await ctx.signal<number>(name));
    else values.push(valueOf(await ctx.signal<number>(name, { timeout: duration(node.timeoutMs) })));
  }
  checkOrder(scope, values);
  return values;
}

export async function interpretSignalRace(
  scope: Scope,
  { by, order }: SignalRaceNode,
  path: string,
): Promise<unknown[]> {
  const names = [0, 1].map((which) => `signal ${path} ${which}`);
  await haveSent(
    scope,
    by,
    order.map((which) => names[which] ?? ""),
    path,
  );
  const values: number[] = [];
  while (values.length < order.length)
    values.push(await Promise.race(names.map((name) => scope.ctx.signal<number>(name))));
  checkOrder(scope, values);
  return values;
}

/** Checks that each signal was received once, in the order sent. Waits that timed out are ignored. */
function checkOrder({ ctx, host }: Scope, values: readonly unknown[]): void {
  const seen = values.filter((value) => value !== TIMED_OUT);
  if (seen.some((value, index) => value !== index))
    host.violated(
      // SIG-3: Signals with the same name arrive in order and exactly once.
      "SIG-3",
      ctx.invocationId,
      `signals were sent in the order 0, 1, 2 … but received as ${seen.join(", ")}`,
    );
}

async function haveSent(
  scope: Scope,
  by: "self" | "sent" | "called",
  names: readonly string[],
  path: string,
): Promise<void> {
  const signals = { invocation: scope.ctx.invocationId, names };
  if (by === "self") sendSignals(scope, signals);
  else await pass(scope, by, { kind: "send-signal" }, { signals }, path);
}

function valueOf(wait: Wait<unknown>): unknown {
  if (wait.ok) return wait.value;
  if (wait.reason === "timeout") return TIMED_OUT;
  throw new TerminalError(wait.error.message);
}

/** Sends the signals with sequential values, so that the receiver can check their order. */
function sendSignals({ ctx }: Scope, { invocation, names }: NonNullable<RuntimeIds["signals"]>): void {
  for (const [index, name] of names.entries()) ctx.sendSignal(invocation, name, index);
}

export function interpretSendSignal(scope: Scope): string {
  const { signals } = scope.given;
  if (signals !== undefined) sendSignals(scope, signals);
  return "signalled";
}

export async function interpretPromiseWait(
  scope: Scope,
  node: PromiseWaitNode,
  path: string,
): Promise<unknown> {
  await settlePromiseBy(scope, node, path);
  const promise = requireFeature(scope, "promise")(node.name);
  if (node.how === "await") return await promise;
  return valueOf(await promise.get(node.timeoutMs === 0 ? {} : { timeout: duration(node.timeoutMs) }));
}

async function settlePromiseBy(scope: Scope, { by, name }: PromiseWaitNode, path: string): Promise<void> {
  switch (by) {
    case "nobody":
      return;
    case "self":
      await settle(scope, name);
      return;
    case "outside": {
      const what = { kind: "promise", key: scope.ctx.key, name, reject: isAlwaysRejected(name) } as const;
      await handOver(scope, path, () => scope.host.handOver(what));
      return;
    }
    case "sent":
    case "called": {
      const target: Target = { service: "flow", key: OWN_KEY, handler: "aside" };
      await ask(scope, by, { target, body: [{ kind: "promise-touch", name, touch: "settle" }] }, path);
    }
  }
}

async function settle(scope: Scope, name: string): Promise<boolean> {
  const promise = requireFeature(scope, "promise")(name);
  const { first } = isAlwaysRejected(name) ? await promise.reject(REJECTED) : await promise.resolve(name);
  return first;
}

export async function interpretPromiseTouch(scope: Scope, node: PromiseTouchNode): Promise<unknown> {
  if (node.touch === "settle") return (await settle(scope, node.name)) ? "first" : "late";
  const seen = await requireFeature(scope, "promise")(node.name).peek();
  return seen.ok ? seen.value : seen.reason;
}
