import assert from "node:assert/strict";
import { it } from "node:test";

import { MessageType, type Interceptor, type StartMessage } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import { OrphanedExecutions } from "../replay/step-executions.ts";
import { service } from "../services/service.ts";
import { drive, valueOf } from "../testing/drive-handler.ts";
import { inProcessEndpoint } from "./in-process.ts";

const never = (): Promise<never> => new Promise(() => {});

/** Returns a function that opens an attempt, and resolves when the attempt first sends a message. */
function opener(interceptor: Interceptor): (start: Partial<StartMessage>) => Promise<unknown> {
  const app = service("app", { run: (ctx: Context) => ctx.run("work", never) });
  const endpoint = inProcessEndpoint(
    [app],
    { interceptors: [interceptor] },
    { left: new OrphanedExecutions() },
  );
  const first = {
    type: MessageType.Start,
    invocationId: "inv",
    knownEntries: 1,
    state: [],
    partialState: true,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    service: "app",
    handler: "run",
    attempt: 1,
    stepFailures: [],
    recordedOn: "",
    deployment: "",
  } as const;
  const headers = [["TraceParent", `00-${"a".repeat(32)}-${"b".repeat(16)}-01`]] as const;
  return (start) =>
    new Promise((receive) => {
      endpoint
        .open({ ...first, ...start }, { receive, closed: receive })
        .receive({ type: MessageType.Input, headers, value: new Uint8Array() });
    });
}

it("an interceptor that never returns blocks neither the result nor the outer interceptors", async () => {
  const seen: unknown[] = [];
  const interceptors: Interceptor[] = [
    { attempt: async (_, next) => seen.push(await next()) },
    { attempt: (_, next) => next().then(never), step: (_, next) => next().then(never) },
  ];
  const { engine, logged } = drive((ctx) => ctx.run("work", () => 7), { session: { interceptors } });
  assert.equal(valueOf(await engine.attempt()), 7);
  assert.deepEqual(seen, [{ status: "succeeded" }]);
  assert.match(logged.at(-1)?.message ?? "", /interceptor did not return/);
});

it("next() settles when a newer attempt replaces one whose connection was lost silently", async () => {
  const { promise, resolve } = Promise.withResolvers<string>();
  const open = opener({
    attempt: async ({ attempt }, next) => (attempt === 1 ? resolve((await next()).status) : never()),
  });
  await open({});
  void open({ attempt: 2 });
  assert.equal(await promise, "aborted");
});

it("a replay check runs no interceptor, and an attempt without a trace from the server uses the call's header", async () => {
  const seen: string[] = [];
  const hook = ({ traceId }: { traceId: string }, next: () => unknown): unknown =>
    seen.push(traceId) && next();
  const open = opener({ attempt: hook, step: hook });
  await open({ isTrial: true });
  assert.equal(seen.length, 0);
  await open({});
  assert.deepEqual(seen, ["a".repeat(32), "a".repeat(32)]);
});

it("invalid interceptors are rejected when the endpoint is created", () => {
  for (const interceptors of [
    null,
    { step: never },
    [never],
    [null],
    [{ steps: never }],
    [{ step: never, attempt: 1 }],
  ])
    assert.throws(() => drive(never, { session: { interceptors: interceptors as never } }), {
      name: "UsageError",
    });
});
