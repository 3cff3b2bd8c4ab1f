/** Helpers for the semantics tests. They read invocations, send operator requests, and block handlers at gates. */

import assert from "node:assert/strict";

import type { Invocation, ApplyOutcomeDetail, RecordBody } from "@holdfast/engine";
import { decodeMessage, type ProtocolMessage } from "@holdfast/protocol";
import { handler, service, type Context } from "@holdfast/sdk";

import type { VirtualClock } from "../../../base/virtual-clock.ts";
import { createTestEngine, type TestEngine } from "../test-engine.ts";

export const CANCELLED = { name: "InvocationFailedError", status: 409, message: /cancelled/i };

export function rowOf(engine: TestEngine, id: string): Readonly<Invocation> {
  const row = engine.engine.tables.invocations.get(id);
  assert.ok(row, `${id} is gone`);
  return row;
}

export function statusOf(engine: TestEngine, id: string): string {
  return engine.engine.tables.invocations.get(id)?.status ?? "gone";
}

/** Returns the invocation's decoded journal. */
export function journalOf(engine: TestEngine, id: string): ProtocolMessage[] {
  return engine.engine.tables
    .journal(rowOf(engine, id))
    .map((entry) => decodeMessage(entry.type, entry.body));
}

/** Proposes a record in the same way as the admin API and the ingress, and asserts that it is accepted. */
export async function request(engine: TestEngine, body: RecordBody): Promise<ApplyOutcomeDetail> {
  const outcome = await engine.engine.propose(body);
  assert.ok(outcome.ok, JSON.stringify(outcome));
  return outcome.detail ?? {};
}

/** An engine with one invocation, whose handler the test provides. */
export type Started = AsyncDisposable & {
  readonly engine: TestEngine;
  readonly id: string;
  readonly outcome: () => Promise<unknown>;
};

/** Starts an invocation with the handler `body`, and runs everything that does not need the clock to advance. */
export async function start(
  body: (ctx: Context, clock: VirtualClock) => unknown,
  options: Parameters<typeof handler>[0] = {},
): Promise<Started> {
  const clock: { current?: VirtualClock } = {};
  const go = async (ctx: Context): Promise<unknown> => body(ctx, clock.current as VirtualClock);
  const flow = service("flow", { go: handler(options, go) });
  const engine = await createTestEngine({ services: [flow] });
  clock.current = engine.clock;
  const handle = await engine.send(flow.go);
  await engine.settle();
  return {
    engine,
    id: handle.invocationId,
    outcome: () => handle.attach(),
    [Symbol.asyncDispose]: () => engine.close(),
  };
}

/** Returns the invocation's events that are not in its journal, as "<kind> <code> x<times>". */
export function eventsOf({ engine, id }: Started): string[] {
  return rowOf(engine, id).events.map(({ kind, code, count }) => `${kind} ${code} x${count}`);
}
