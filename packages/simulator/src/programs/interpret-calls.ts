/** Interprets calls, sends and queries about other invocations. */

import { pickFlowControl } from "@holdfast/protocol";
import type { SendHandle } from "@holdfast/sdk";

import type {
  AfterSend,
  CallNode,
  DeadlockNode,
  ForeignNode,
  RecordedRaceNode,
  SendNode,
} from "./program.ts";
import { addressOf, withLoneSurrogate, duration, ledgerStep, type Address, type Scope } from "./scope.ts";

/** A well-formed id that belongs to no invocation. */
const NOBODY = "inv_11111111111111111111111111111111";
const HEADERS = { "x-program": withLoneSurrogate("call") } as const;
const RESCHEDULED = "90s";

export async function interpretCall(scope: Scope, node: CallNode, path: string): Promise<unknown> {
  const { ctx } = scope;
  const { ref, key } = addressOf(scope, node.program.target, path);
  const options = {
    ...pickFlowControl(node),
    ...(node.headers ? { headers: HEADERS } : {}),
    ...(node.idempotencyKey === undefined ? {} : { idempotencyKey: node.idempotencyKey }),
  };
  const outcome = ctx.call(ref, ...key, node.program, options);
  if (!node.askId && !node.cancel) return outcome;
  const reported = outcome.invocationId.then((id) => {
    if (node.cancel) ctx.cancel(id);
  });
  // Await both promises. Otherwise a branch that awaited only the id would leave the call itself unawaited.
  const [value] = await Promise.all([outcome, reported]);
  return value;
}

/** The winner names a sleep, so that a replay with another winner is detected. */
export async function interpretRace(
  scope: Scope,
  { program, ms, stepMs }: RecordedRaceNode,
  path: string,
): Promise<string> {
  const { ctx, host } = scope;
  const { ref, key } = addressOf(scope, program.target, path);
  const step = ledgerStep(scope, path, (signal) => host.sleepInStep(stepMs, signal));
  const winner = await ctx.race(
    [
      ctx.call(ref, ...key, program).then(() => "call"),
      ctx.sleep(duration(ms)).then(() => "sleep"),
      ctx.run(path, step).then(() => "step"),
    ],
    { cancelLosers: true },
  );
  await ctx.sleep(duration(1), `${winner} won at ${path}`);
  return path;
}

/** Sends a call, and returns the results of the follow-up operations in `node.after`. */
export async function interpretSend(scope: Scope, node: SendNode, path: string): Promise<unknown[]> {
  const address = addressOf(scope, node.program.target, path);
  const options = {
    ...(node.delayMs !== 0 ? { delay: duration(node.delayMs) } : {}),
    ...(node.id === undefined ? {} : { id: node.id }),
    ...pickFlowControl(node),
    ...(node.headers ? { headers: HEADERS } : {}),
  };
  const handle = await scope.ctx.send(address.ref, ...address.key, node.program, options);
  const results: unknown[] = ["sent"];
  for (const after of node.after) results.push(await use(scope, node, { after, address, handle }));
  return results;
}

type Use = { readonly after: AfterSend; readonly address: Address; readonly handle: SendHandle };

async function use({ ctx }: Scope, node: SendNode, { after, address, handle }: Use): Promise<unknown> {
  const { ref, key } = address;
  switch (after) {
    case "attach":
      return ctx.attach(handle);
    case "attach-address":
      if (node.program.target.service === "flow" && node.program.target.handler === "run")
        return ctx.attach({ workflow: ref, key: key[0] ?? "" });
      return ctx.attach({
        handler: ref,
        ...(key[0] === undefined ? {} : { key: key[0] }),
        idempotencyKey: node.id ?? "",
      });
    case "output":
      return (await ctx.output(handle.invocationId)) === undefined ? "open" : "ended";
    case "cancel":
      handle.cancel();
      return "cancelled";
    case "cancel-by-id":
      ctx.cancel(handle.invocationId);
      return "cancelled";
    case "reschedule":
      return handle.reschedule(RESCHEDULED);
  }
}

export async function interpretForeign({ ctx }: Scope, { ask }: ForeignNode): Promise<unknown> {
  if (ask === "attach") return ctx.attach(NOBODY);
  const output = await ctx.output(NOBODY);
  return output === undefined ? "open" : "ended";
}

export async function interpretDeadlock(scope: Scope, { by }: DeadlockNode, path: string): Promise<unknown> {
  const { ctx } = scope;
  if (by === "attach") return ctx.attach(ctx.invocationId);
  const target = { service: "thing", key: ctx.key, handler: "go" } as const;
  const { ref, key } = addressOf(scope, target, path);
  return ctx.call(ref, ...key, { target, body: [] });
}
