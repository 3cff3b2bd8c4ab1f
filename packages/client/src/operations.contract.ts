/** The results of client operations. They are the same on every host, except for the released `DIFFERENCES`. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object, raw, service, TerminalError, workflow } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import type { OpenHost } from "./validation.contract.ts";

const paid = event("order/paid", { schema: z.object({ cents: z.number() }) });
const awakeableIds = new Map<string, string>();
const shop = service("shop", {
  echo: async (_ctx, value) => value,
  header: async (ctx, name) => ctx.headers.get(name),
  typed: handler({ input: z.string() }, async () => "ran"),
  internal: handler({ ingressPrivate: true }, async () => "ran"),
  hook: handler({ input: raw, verify: () => ({ ok: true, id: "delivery" }) }, async (ctx) => ctx.uuid()),
  forged: handler({ input: raw, verify: () => ({ ok: false, reason: "forged" }) }, async () => "ran"),
  fail: async (_ctx, options) => {
    throw new TerminalError("declined", options);
  },
  sleep: async (ctx) => ctx.sleep("1h"),
  ask: async (ctx, name) => {
    const { id, promise } = ctx.awakeable(z.string());
    // Once this step has completed, the engine has recorded the schema.
    await ctx.run("prepare", () => {});
    await ctx.run("ask", () => void awakeableIds.set(name, id));
    return await promise;
  },
  abandon: async (ctx) => ctx.awakeable().id,
});
const counter = object("counter", {
  add: async (ctx) => {
    const count = ((await ctx.state.get("count")) ?? 0) + 1;
    ctx.state.set("count", count);
    return count;
  },
});
const signup = workflow("signup", async () => "done");
const approval = workflow("approval", { promises: { verdict: z.string() } }, async (ctx) =>
  ctx.promise("verdict").get(),
);
const SERVICES = [shop, counter, signup, approval];

/** Resolves to the value of an operation, or to the code of its error. */
function outcome(operation: Promise<unknown>): Promise<unknown> {
  return operation.catch((error) => error.code ?? error.name);
}

/** Resolves to the given properties of an operation's error. */
async function failure(operation: Promise<unknown>, ...names: string[]): Promise<unknown[]> {
  const error = await operation.then(
    () => assert.fail("the operation succeeded"),
    (reason) => reason,
  );
  return names.map((name) => error[name]);
}

function handleOf(client, id: string) {
  return client.invocation?.(id) ?? client.handle(id);
}

/** Starts a handler that returns the value of its awakeable. */
async function ask(client) {
  const name = crypto.randomUUID();
  const handle = await client.send(shop.ask, name);
  await until(() => awakeableIds.has(name));
  return { handle, id: awakeableIds.get(name) };
}

/** Returns the IDs of an invocation and an awakeable that belong to another engine. */
async function unknownIds() {
  await using other = await createTestEngine({ services: [shop], log: () => {} });
  const handle = await other.send(shop.abandon);
  return { invocationId: handle.invocationId, awakeableId: await handle.attach() };
}

type Scenario = (client) => Promise<unknown>;

const COMMON: Readonly<Record<string, readonly [run: Scenario, expected: unknown]>> = {
  "an idempotency key joins a call with the same input, and rejects another input": [
    async (client) => {
      const call = (input: unknown) => client.call(counter.add, "once", input, { idempotencyKey: "a" });
      const counts = [await call(1), await call(1)];
      const [code, message, details] = await failure(call(2), "code", "message", "details");
      return [counts, code, message, Object.keys(details)];
    },
    [
      [1, 1],
      "idempotency-conflict",
      'The idempotency key "a" was already used with a different input',
      ["idempotencyKey", "invocationId"],
    ],
  ],
  "an unknown service or handler is rejected": [
    async (client) => [
      await outcome(client.call({ ...shop.echo, service: "missing" })),
      await outcome(client.call({ ...shop.echo, handler: "missing" })),
    ],
    ["service-not-found", "handler-not-found"],
  ],
  "a failure keeps its code, status, message and data": [
    (client) => {
      const call = client.call(shop.fail, { code: "no-funds", status: 402, data: { cents: 1n } });
      return failure(call, "name", "code", "status", "message", "data");
    },
    ["InvocationFailedError", "no-funds", 402, "declined", { cents: 1n }],
  ],
  "a workflow runs once per key": [
    async (client) => {
      const run = client.workflow(signup, "once");
      return [
        await outcome(run.attach()),
        (await run.submit()).status,
        (await run.submit()).status,
        await run.attach(),
        await run.output(),
        await outcome(client.call(signup, "once")),
      ];
    },
    [
      "invocation-not-found",
      "Accepted",
      "PreviouslyAccepted",
      "done",
      { value: "done" },
      "workflow-already-started",
    ],
  ],
  "only an in-flight invocation can be cancelled": [
    async (client) => {
      const handle = await client.send(shop.sleep);
      const pending = await handle.output();
      await handle.cancel();
      const [status] = await failure(handle.attach(), "status");
      const [code, details] = await failure(handle.cancel(), "code", "details");
      return [pending, status, code, details.invocationId === handle.invocationId];
    },
    [undefined, 409, "invocation-completed", true],
  ],
  "an unknown invocation is not found": [
    async (client) => {
      const handle = handleOf(client, (await unknownIds()).invocationId);
      return Promise.all([handle.attach(), handle.output(), handle.cancel()].map(outcome));
    },
    ["invocation-not-found", "invocation-not-found", "invocation-not-found"],
  ],
  "an awakeable keeps its first value, also after its invocation has completed": [
    async (client) => {
      const { handle, id } = await ask(client);
      return [
        await outcome(client.resolveAwakeable("malformed", "yes")),
        await outcome(client.resolveAwakeable(id, 1)),
        await client.resolveAwakeable(id, "yes"),
        await handle.attach(),
        await client.resolveAwakeable(id, "no"),
        await client.rejectAwakeable(id, "no"),
      ];
    },
    ["awakeable-id-invalid", "input-invalid", true, "yes", false, false],
  ],
  "a rejected awakeable fails its handler": [
    async (client) => {
      const { handle, id } = await ask(client);
      return [await client.rejectAwakeable(id, "no"), await failure(handle.attach(), "status", "message")];
    },
    [true, [500, "no"]],
  ],
  "a promise keeps its first valid value": [
    async (client) => {
      const verdict = client.promise(approval, "first", "verdict");
      const rejections = [
        await outcome(client.promise(approval, "first", "missing").resolve("yes")),
        await outcome(verdict.resolve(1)),
      ];
      await verdict.resolve("yes");
      await verdict.reject("no");
      return [rejections, (await client.call(approval, "first")).value];
    },
    [["promise-not-found", "input-invalid"], "yes"],
  ],
  "an event is validated, and accepted once per ID": [
    async (client) => {
      const emit = async (cents: unknown) => (await client.emit(paid, { cents }, { id: "a" })).status;
      return [await outcome(emit("1")), await emit(1), await emit(1)];
    },
    ["event-invalid", "Accepted", "PreviouslyAccepted"],
  ],
  "a webhook rejects a forgery, and runs a redelivery with another body once": [
    async (client) => [
      await outcome(client.call(shop.forged, "a")),
      (await client.call(shop.hook, "a")) === (await client.call(shop.hook, "b")),
    ],
    ["signature-invalid", true],
  ],
};

type Difference = {
  readonly run: Scenario;
  readonly server: unknown;
  readonly inProcess: unknown;
  /** One pattern for each warning of an in-process engine. */
  readonly warnings?: readonly RegExp[];
};

/** Released programs depend on both behaviors. The keys are the rows of the table in docs/reference/embedded.md. */
export const DIFFERENCES: Readonly<Record<string, Difference>> = {
  "The server can tell that an input violates its schema": {
    run: async (client) => [
      await outcome(client.send(shop.typed, 1).then(() => "accepted")),
      await failure(client.call(shop.typed, 1), "name", "code"),
    ],
    server: ["input-invalid", ["HoldfastClientError", "input-invalid"]],
    inProcess: ["accepted", ["InvocationFailedError", "input-invalid"]],
  },
  "The handler has `ingressPrivate`": {
    run: (client) => outcome(client.call(shop.internal)),
    server: "service-private",
    inProcess: "ran",
  },
  "An input exceeds `ingress.bodyBytesMax` or `ingress.jsonDepthMax`": {
    run: async (client) => [
      await outcome(client.call(counter.add, "large", "x".repeat(10 * 2 ** 20))),
      await outcome(client.call(counter.add, "deep", JSON.parse("[".repeat(65) + "]".repeat(65)))),
    ],
    server: ["body-too-large", "body-invalid-json"],
    inProcess: [1, 1],
  },
  "A key exceeds `ingress.keyBytesMax` or `ingress.idempotencyKeyBytesMax`": {
    run: async (client) => [
      await outcome(client.call(counter.add, "a".repeat(3_000))),
      await outcome(client.call(counter.add, "long", undefined, { idempotencyKey: "a".repeat(2_000) })),
    ],
    server: ["key-invalid", "idempotency-key-invalid"],
    inProcess: [1, 1],
    warnings: [/would reject .* with key-invalid/, /would reject .* with idempotency-key-invalid/],
  },
  "A key is empty, `.` or `..`": {
    run: (client) => Promise.all(["", ".", ".."].map((key) => outcome(client.call(counter.add, key)))),
    server: ["TypeError", "TypeError", "TypeError"],
    inProcess: ["key-missing", 1, 1],
  },
  "A header value has a line break, a character outside Latin-1, or surrounding spaces": {
    run: (client) =>
      Promise.all(
        ["a\nb", "Łódź", " a "].map((value) =>
          outcome(client.call(shop.header, "x-city", { headers: { "x-city": value } })),
        ),
      ),
    server: ["TypeError", "TypeError", "a"],
    inProcess: ["a\nb", "Łódź", " a "],
  },
  "A scope or a limit key is invalid": {
    run: async (client) => [
      await outcome(client.call(shop.echo, 1, { scope: "not valid" })),
      await outcome(client.call(shop.echo, 1, { scope: "valid", limitKey: "not valid" })),
    ],
    server: ["TypeError", "TypeError"],
    inProcess: ["scope-invalid", "scope-invalid"],
  },
  "A call that starts a workflow has an `idempotencyKey`": {
    run: (client) => outcome(client.call(signup, "keyed", undefined, { idempotencyKey: "a" })),
    server: "idempotency-key-not-allowed",
    inProcess: "done",
    warnings: [/would reject .* with idempotency-key-not-allowed/],
  },
  "`send` starts a workflow that already has a run for the key": {
    run: async (client) => {
      await client.call(signup, "twice");
      return outcome(client.send(signup, "twice").then(({ status }) => status));
    },
    server: "PreviouslyAccepted",
    inProcess: "workflow-already-started",
  },
  "`send` returns a handle": {
    run: async (client) => {
      const handle = await client.send(shop.echo, 1, { delay: "1h" });
      return ["status", "executionTime", "resume", "act"].filter((name) => handle[name] !== undefined);
    },
    server: ["status", "executionTime"],
    inProcess: ["resume", "act"],
  },
  "`call` has a `delay`": {
    run: async (client) => [
      await outcome(client.call(shop.echo, "ran", { delay: "soon" })),
      await client.call(shop.echo, "ran", { delay: 0 }),
    ],
    server: ["ran", "ran"],
    inProcess: ["delay-invalid", "ran"],
    warnings: [/would reject .* with delay-not-allowed/],
  },
  "A call has a `signal`": {
    run: (client) => client.call(shop.echo, "ran", { signal: AbortSignal.abort() }).catch(({ name }) => name),
    server: "AbortError",
    inProcess: "ran",
    warnings: [/ignoring the unknown option "signal"/],
  },
  "`headers` has `idempotency-key`, `x-restate-limit-key` or `x-holdfast-queue`": {
    run: async (client) => {
      const add = (options: object) =>
        client.call(counter.add, "header", undefined, { scope: "shop", ...options });
      const headers = {
        "Idempotency-Key": "a",
        "X-Restate-Limit-Key": "eu",
        "X-Holdfast-Queue": "priority=1",
      };
      const first = await add({ idempotencyKey: "a", headers: { "IDEMPOTENCY-KEY": "b" } });
      return [first, await add({ headers }), await add({ headers })];
    },
    server: [1, 1, 1],
    inProcess: [1, 2, 3],
    warnings: [/has no effect.*idempotencyKey/, /has no effect.*limitKey/, /has no effect.*queue options/],
  },
  "`headers` has a credential, or a header that is not in `ingress.storedHeaders`": {
    run: async (client) => {
      const names = ["Authorization", "cookie", "x-api-key", "x-auth-token", "unlisted"];
      const headers = Object.fromEntries(names.map((name) => [name, "s3cret"]));
      const read = (name: string) => client.call(shop.header, name.toLowerCase(), { headers });
      return new Set(await Promise.all(names.map(read)));
    },
    server: new Set([undefined]),
    inProcess: new Set(["s3cret"]),
    warnings: Array.from({ length: 4 }, () => /^(?!.*s3cret).*a server would drop it/),
  },
  "A call to a handler with a verifier has a delay, scope, limit key or queue option": {
    run: (client) => outcome(client.call(shop.hook, "a", { scope: "acme" }).then(() => "ran")),
    server: "request-invalid",
    inProcess: "ran",
  },
  "`attach` or `output` reads a verified delivery": {
    run: async (client) => outcome((await client.send(shop.hook, "a")).attach().then(() => "read")),
    server: "invocation-not-found",
    inProcess: "read",
  },
  "An invocation ID is malformed": {
    run: (client) => outcome(handleOf(client, "malformed").attach()),
    server: "invocation-id-invalid",
    inProcess: "invocation-not-found",
  },
  "An awakeable was still pending when its invocation completed": {
    run: async (client) => outcome(client.resolveAwakeable(await client.call(shop.abandon), 1)),
    server: false,
    inProcess: "invocation-completed",
  },
  "An awakeable's invocation does not exist": {
    run: async (client) => outcome(client.resolveAwakeable((await unknownIds()).awakeableId, 1)),
    server: false,
    inProcess: "awakeable-not-found",
  },
  "You resolve or reject a promise": {
    run: async (client) => {
      const verdict = client.promise(approval, "settled", "verdict");
      return [await verdict.resolve("yes"), await verdict.reject("no")];
    },
    server: [true, false].map((first) => ({ first, outcome: { ok: true, value: "yes" } })),
    inProcess: [true, false],
  },
  "You peek at a promise": {
    run: async (client) => {
      const verdict = client.promise(approval, "peeked", "verdict");
      const pending = await verdict.peek();
      await verdict.resolve("yes");
      return [pending, await verdict.peek()];
    },
    server: [
      { ok: false, reason: "pending" },
      { ok: true, value: "yes" },
    ],
    inProcess: [undefined, { value: "yes" }],
  },
  "A failure has no `code` of its own": {
    run: async (client) => {
      const sleeping = await client.send(shop.sleep);
      await sleeping.cancel();
      return [await outcome(client.call(shop.fail)), await outcome(sleeping.attach())];
    },
    server: ["invocation-failed", "cancelled"],
    inProcess: [500, 409],
  },
  "A request is rejected": {
    run: (client) => failure(client.resolveAwakeable("malformed"), "name"),
    server: ["HoldfastClientError"],
    inProcess: ["HoldfastError"],
  },
};

export function operationsContract(name: string, open: OpenHost): void {
  test(`${name}: operations`, async (parent) => {
    const { client } = await open(parent, SERVICES, {});
    const isServer = "admin" in client;
    for (const [title, [run, expected]] of Object.entries(COMMON))
      await parent.test(title, async () => assert.deepEqual(await run(client), expected));
    for (const [title, { run, server, inProcess, warnings = [] }] of Object.entries(DIFFERENCES))
      await parent.test(`difference: ${title}`, async (t) => {
        const { mock } = t.mock.method(console, "warn", () => {});
        assert.deepEqual(await run(client), isServer ? server : inProcess);
        const printed = mock.calls.map((call) => call.arguments[0]);
        // The HTTP client warns of an unknown option only once per process.
        if (isServer)
          return assert.deepEqual(
            printed.filter((text) => !text.includes('"delay"')),
            [],
          );
        assert.equal(printed.length, warnings.length, printed.join("\n"));
        for (const [index, pattern] of warnings.entries()) assert.match(printed[index], pattern);
      });
  });
}
