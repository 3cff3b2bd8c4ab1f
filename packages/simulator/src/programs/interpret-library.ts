/** Interprets nodes that simulate library code between a handler and its steps, and nodes that always fail. */

import { PauseError } from "@holdfast/sdk";

import type { BrokenNode, LateWaitNode, LibraryNode } from "./program.ts";
import { ledgerStep, recordVerb, type Scope } from "./scope.ts";

/** Part of the message of every error that a `broken` node throws. */
export const ALWAYS_THROWN = "always thrown at ";

/** Runs steps separated by non-durable timers. Like some libraries, it never lets a `CancelledError` propagate. */
export async function interpretLibrary(scope: Scope, node: LibraryNode, path: string): Promise<string> {
  const { ctx, host } = scope;
  const signal = node.errors === "swallows" ? ctx.cancelSignal : undefined;
  for (let index = 0; index < node.steps; index++) {
    if (index > 0) await host.sleepInStep(node.pauseMs);
    if (signal?.aborted === true) break;
    const name = `library ${path}.${index}`;
    const undo = ledgerStep(scope, `undo ${name}`, () => recordVerb(scope, "undo"));
    const run = ledgerStep(scope, name, (stopped) => host.sleepInStep(node.pauseMs, stopped));
    try {
      await ctx.run(name, run, { undo: (_result, step) => undo(step) });
    } catch (cause) {
      if (signal === undefined) throw new Error(`thrown at ${path}: the library failed`, { cause });
    }
  }
  if (signal?.aborted === true) throw new Error(`thrown at ${path}: the library was aborted`);
  return path;
}

export async function interpretLateWait(
  { ctx, host }: Scope,
  node: LateWaitNode,
  path: string,
): Promise<string> {
  const awakeable = node.leaves === "awakeable" ? [ctx.awakeable().promise] : [];
  // Keep the losing sleep short. The attempt can suspend on this sleep while the non-durable timer is running, so the sleep
  // must eventually complete.
  const loser = node.leaves === "race-loser" ? [ctx.sleep("1m")] : [];
  await Promise.race([...loser, ctx.sleep("1ms")]);
  const deadline = node.leaves === "awakeable" ? ctx.sleep("6s") : undefined;
  await host.sleepInStep(node.pauseMs);
  try {
    await Promise.race([...awakeable, deadline ?? ctx.sleep("6s")]);
  } catch (error) {
    await ctx.sleep("1ms").catch(() => Promise.reject(new Error("the cancellation came twice")));
    throw error;
  }
  if (ctx.cancelSignal.aborted) throw new Error("the cancellation was lost");
  return path;
}

export function interpretFlicker({ ctx }: Scope, path: string): string {
  if (ctx.attempt % 2 === 0) throw new Error(`thrown at ${path} in attempt ${ctx.attempt}`);
  return path;
}

export async function interpretBroken({ ctx, host }: Scope, node: BrokenNode, path: string): Promise<never> {
  const { error, cancelsItself, pauseMs } = node;
  if (cancelsItself) ctx.cancel(ctx.invocationId);
  if (pauseMs !== undefined) await host.sleepInStep(pauseMs);
  throw error === "pause" ? new PauseError(ALWAYS_THROWN + path) : new Error(ALWAYS_THROWN + path);
}
