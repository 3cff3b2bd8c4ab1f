/** Tests a complete server that exports the spans of its invocations to a collector. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";

import { handler, object, service, TerminalError } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";
import { SpanCollector, type CollectedSpan } from "@holdfast/testkit/span-collector";

import { loadConfig } from "../../hosts/standalone/config.ts";
import type { RunningServer } from "../../hosts/standalone/running-server.ts";
import { startServer } from "../../hosts/standalone/server.ts";

const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
const CALLER = "00f067aa0ba902b7";
const traced = { traceparent: `00-${TRACE}-${CALLER}-01`, tracestate: "rojo=1" };
const SERVER_KIND = 2;

/** The id of the awakeable that `nap` waits for. */
let alarm = "";
const counter = object("Counter", { add: async (_ctx, by: number) => by });
const greeter = service("Greeter", {
  greet: async (_ctx, name: string) => `hello ${name}`,
  nap: async (ctx) => {
    const { id, promise } = ctx.awakeable();
    alarm = id;
    return promise;
  },
  count: async (ctx) => ctx.call(counter.add, "k", 1),
  refuse: async () => {
    throw new TerminalError("no such person", { status: 404 });
  },
  stumble: handler({ retry: { initial: "1ms", attempts: 2, whenExhausted: "kill" } }, async () => {
    throw new Error("not today");
  }),
});

type World = {
  readonly collector: SpanCollector;
  readonly warnings: string[];
  readonly start: (more?: Record<string, unknown>) => Promise<RunningServer>;
};

async function open(t: TestContext, protocol: "grpc" | "http" = "http"): Promise<World> {
  const directory = new TemporaryDirectory().path;
  const collector = await SpanCollector.listen(protocol);
  const warnings: string[] = [];
  t.after(async () => {
    await collector.close();
  });
  const settings = {
    data: join(directory, "data"),
    "ingress.port": 0,
    "admin.port": 0,
    "tracing.endpoint": collector.endpoint,
  };
  return {
    collector,
    warnings,
    start: (more = {}) =>
      startServer({
        config: loadConfig({ arguments: { ...settings, ...more } }),
        services: [greeter, counter],
        onWarning: (message) => warnings.push(message),
      }),
  };
}

async function call(
  server: RunningServer,
  path: string,
  headers: Record<string, string> = {},
): Promise<{ readonly id: string; readonly text: string }> {
  const response = await fetch(`${server.ingressUrl}/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: path.endsWith("greet") ? '"Ada"' : null,
  });
  return { id: response.headers.get("x-restate-id") ?? "", text: await response.text() };
}

/** Returns the first word of each span name, in the order in which the spans were exported. */
const kinds = (spans: readonly CollectedSpan[]): string[] =>
  spans.map(({ name }) => name.split(" ")[0] ?? "");
const named = (spans: readonly CollectedSpan[], name: string): CollectedSpan[] =>
  spans.filter((span) => span.name === name);
function only(spans: readonly CollectedSpan[], name: string): CollectedSpan {
  const [span, ...others] = named(spans, name);
  assert.ok(span !== undefined && others.length === 0, `${name} among ${kinds(spans).join(", ")}`);
  return span;
}

for (const protocol of ["http", "grpc"] as const) {
  it(`exports a call's acceptance, attempt and completion over ${protocol}, in the caller's trace`, async (t) => {
    const { collector, start, warnings } = await open(t, protocol);
    const server = await start({
      "tracing.headers": ["Authorization=Bearer a=b", "Host=collector.internal"],
      "tracing.serviceName": "shop",
    });
    const { id, text } = await call(server, "Greeter/greet", traced);
    assert.equal(text, '"hello Ada"');
    await server.close();

    const { spans } = collector;
    assert.equal(spans.length, 3);
    const begun = only(spans, "invocation-start Greeter/greet");
    const attempt = only(spans, "invocation-attempt Greeter/greet");
    const ended = only(spans, "invocation-end Greeter/greet");
    assert.equal(begun.kind, SERVER_KIND);
    assert.deepEqual(
      [begun.parentId, attempt.parentId, ended.parentId],
      [CALLER, begun.spanId, begun.spanId],
    );
    for (const span of spans) {
      assert.deepEqual([span.traceId, span.traceState, span.status], [TRACE, "rojo=1", null]);
      assert.equal(span.attributes["restate.invocation.id"], id);
      assert.equal(span.attributes["restate.invocation.target"], "Greeter/greet");
      assert.equal(span.resource["service.name"], "shop");
      assert.ok(begun.start <= span.start && span.start <= span.end && span.end <= ended.end);
    }
    assert.equal(attempt.attributes["holdfast.attempt.number"], "1");
    const [request = {}] = collector.requests;
    assert.equal(request.authorization, "Bearer a=b");
    assert.equal(request[protocol === "grpc" ? ":authority" : "host"], "collector.internal");
    assert.deepEqual(warnings, []);
  });
}

describe("the trace of an invocation", () => {
  it("continues into the handler's calls, as children of the calling attempt", async (t) => {
    const { collector, start } = await open(t);
    const server = await start();
    await call(server, "Greeter/count");
    await server.close();
    const { spans } = collector;
    const attempt = only(spans, "invocation-attempt Greeter/count");
    const callee = only(spans, "invocation-start Counter/add");
    assert.equal(callee.parentId, attempt.spanId);
    assert.equal(callee.attributes["restate.invocation.target"], "Counter/k/add");
    assert.equal(only(spans, "invocation-start Greeter/count").parentId, "");
    assert.equal(new Set(spans.map(({ traceId }) => traceId)).size, 1);
    assert.equal(spans.length, 6);
  });

  it("is newly created if the request has none, and is not exported if the caller disabled sampling", async (t) => {
    const { collector, start } = await open(t);
    const server = await start();
    await call(server, "Greeter/greet");
    await call(server, "Greeter/greet");
    await call(server, "Greeter/greet", { traceparent: `00-${TRACE}-${CALLER}-00` });
    await server.close();
    assert.equal(collector.spans.length, 6);
    assert.equal(new Set(collector.spans.map(({ traceId }) => traceId)).size, 2);
  });

  it("stays the same across a restart during the invocation", async (t) => {
    const { collector, start } = await open(t);
    const first = await start({ "session.inactivityTimeout": 0 });
    const { text } = await call(first, "Greeter/nap/send");
    const { invocationId } = JSON.parse(text) as { invocationId: string };
    await until(() => first.engine.tables.invocations.get(invocationId)?.status !== "running", "its sleep");
    await first.close();
    assert.deepEqual(kinds(collector.spans), ["invocation-start", "invocation-attempt"]);

    const second = await start();
    await call(second, `restate/awakeables/${alarm}/resolve`);
    await until(() => second.engine.tables.invocations.get(invocationId)?.status === "completed", "its end");
    await second.close();
    const { spans } = collector;
    const begun = only(spans, "invocation-start Greeter/nap");
    assert.equal(only(spans, "invocation-end Greeter/nap").parentId, begun.spanId);
    assert.deepEqual(
      named(spans, "invocation-attempt Greeter/nap").map(
        ({ attributes }) => attributes["holdfast.attempt.end"],
      ),
      ["suspended", "completed"],
    );
    assert.deepEqual(new Set(spans.map(({ traceId }) => traceId)), new Set([begun.traceId]));
    assert.equal(new Set(spans.map(({ spanId }) => spanId)).size, spans.length);
  });
});

it("reports why attempts and invocations failed", async (t) => {
  const { collector, start } = await open(t);
  const server = await start();
  await call(server, "Greeter/refuse");
  await call(server, "Greeter/stumble");
  await server.close();
  const { spans } = collector;
  const rejected = only(spans, "invocation-end Greeter/refuse");
  assert.deepEqual({ ...rejected.status }, { code: 2, message: "no such person" });
  assert.equal(rejected.attributes["restate.invocation.error.code"], "404");
  // The attempt itself completed normally. The failure belongs to the invocation.
  assert.equal(only(spans, "invocation-attempt Greeter/refuse").status, null);
  const stumbles = named(spans, "invocation-attempt Greeter/stumble");
  assert.equal(stumbles.length, 2);
  for (const { status } of stumbles) assert.match(status?.message ?? "", /not today/);
  assert.equal(only(spans, "invocation-end Greeter/stumble").status?.code, 2);
});

// These tests run concurrently, because a closing server waits several seconds for its collector.
describe("a collector", { concurrency: true }, () => {
  for (const [what, protocol, mood] of [
    ["that refuses everything", "http", "refuses"],
    ["that refuses everything", "grpc", "refuses"],
    ["that never answers", "http", "hangs"],
    ["that never answers", "grpc", "hangs"],
  ] as const) {
    it(`${what} over ${protocol} blocks no call, and a warning is logged`, async (t) => {
      const { collector, start, warnings } = await open(t, protocol);
      collector.mood = mood;
      const server = await start();
      assert.equal((await call(server, "Greeter/greet")).text, '"hello Ada"');
      await server.close();
      assert.ok(collector.requests.length > 0);
      assert.equal(warnings.length, 1);
      assert.match(warnings[0] ?? "", /^Dropped 3 spans for tracing\.endpoint: /);
    });
  }

  it("that was unavailable is tried again with later spans", async (t) => {
    const { collector, start, warnings } = await open(t);
    collector.mood = "refuses";
    const server = await start();
    await call(server, "Greeter/greet");
    await until(() => warnings.length > 0, "a warning");
    collector.mood = "takes";
    await call(server, "Greeter/greet");
    await until(() => collector.spans.length === 3, "later spans");
    await server.close();
    assert.deepEqual(warnings.length, 1);
  });
});
