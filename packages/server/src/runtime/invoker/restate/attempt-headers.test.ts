/** Tests the headers of an attempt sent to a Restate SDK handler: the cluster name and the trace context. */

import assert from "node:assert/strict";
import { describe, test, type TestContext } from "node:test";

import { ErrorBehavior, MessageType, type HeaderPair, type ProtocolMessage } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import type { Span } from "../../tracing/otlp-encoder.ts";
import { script } from "../testing/scripted-endpoint.ts";
import { quickRetries, SessionWorld, type WorldOptions } from "../testing/session-harness.ts";
import { RESTATE_CLUSTER_NAME } from "./http-exchange.ts";
import { ScriptedRestate, type ScriptedAttempt } from "./testing/scripted-restate.ts";

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const another = "00-11111111111111111111111111111111-2222222222222222-00";
const tracestate = "rojo=00f067aa0ba902b7, congo=t61rcWkgMzE";
const NOTHING = new Uint8Array(0);

async function openWorld(t: TestContext, more: WorldOptions = {}): Promise<[ScriptedRestate, SessionWorld]> {
  const endpoint = await ScriptedRestate.listen();
  endpoint.onAttempt = (attempt) => attempt.answer();
  const world = await SessionWorld.open(endpoint, { settings: quickRetries(9), ...more });
  t.after(() => world.close());
  return [endpoint, world];
}

async function attemptOf({ attempts }: ScriptedRestate, handler: string, time = 1): Promise<ScriptedAttempt> {
  const found = (): ScriptedAttempt | undefined =>
    attempts.filter((attempt) => attempt.handler === handler)[time - 1];
  await until(() => (found()?.received.length ?? 0) > 1, `attempt ${time} of ${handler}`);
  return found() as ScriptedAttempt;
}

const traceOf = ({ headers }: ScriptedAttempt): unknown[] => [headers["traceparent"], headers["tracestate"]];

function inputHeaders(attempt: ScriptedAttempt): readonly HeaderPair[] {
  const input = attempt.messages()[1];
  assert.ok(input?.type === MessageType.Input);
  return input.headers;
}

const call = {
  service: "script",
  handler: "other",
  key: "",
  parameter: NOTHING,
  invocationIdCompletionId: 1,
};
const callOther = (headers: readonly HeaderPair[] = []): ProtocolMessage => ({
  ...call,
  type: MessageType.Call,
  headers,
  completionId: 2,
});
const sendOther: ProtocolMessage = { ...call, type: MessageType.OneWayCall, headers: [], invokeAt: 0 };
const sendToThing: ProtocolMessage = { ...sendOther, service: "thing", handler: "go", key: "k" };

test("every HTTP/2 request includes the cluster name and sends the host only in :authority", async (t) => {
  const [endpoint, world] = await openWorld(t);
  const { host } = new URL(endpoint.url);
  endpoint.onAttempt = (attempt) => {
    attempt.answer();
    if (attempt.handler === "input") attempt.stream.end("{}");
  };
  await world.client.send(script.go);
  await attemptOf(endpoint, "go");
  const [[deployment] = [""]] = world.engine.tables.deployments.loaded();
  await world.engine.postToDeployment(deployment, "/serdes/script/encode/go/input", NOTHING);
  await world.engine.discover(endpoint.url, { Host: "behind.example ", "X-Token": " of the gateway\t" });
  assert.equal(endpoint.discoveries.at(-1)?.["x-token"], "of the gateway");
  const asked = [...endpoint.discoveries, ...endpoint.attempts.map(({ headers }) => headers)];
  assert.deepEqual(
    asked.map((headers) => [headers[":method"], headers[":path"], headers[":scheme"], headers[":authority"]]),
    [
      ["GET", "/discover", "http", host],
      ["GET", "/discover", "http", "behind.example"],
      ["POST", "/invoke/script/go", "http", host],
      ["POST", "/serdes/script/encode/go/input", "http", host],
    ],
  );
  for (const headers of asked)
    assert.deepEqual([headers.host, headers["x-restate-cluster-name"]], [undefined, RESTATE_CLUSTER_NAME]);
});

describe("the trace context of a request", () => {
  test("is passed unchanged to every attempt of its invocation", async (t) => {
    const [endpoint, world] = await openWorld(t);
    await world.client.send(script.go, undefined, { headers: { traceparent, tracestate } });
    const first = await attemptOf(endpoint, "go");
    first.send({
      type: MessageType.Error,
      code: 500,
      message: "no",
      stacktrace: "",
      behavior: ErrorBehavior.Retry,
    });
    const second = await attemptOf(endpoint, "go", 2);
    for (const attempt of [first, second]) {
      assert.deepEqual(traceOf(attempt), [traceparent, tracestate]);
      assert.deepEqual(inputHeaders(attempt), [
        ["traceparent", traceparent],
        ["tracestate", tracestate],
      ]);
    }
  });

  test("propagates to the handler's calls and sends without changing their request headers", async (t) => {
    const [endpoint, world] = await openWorld(t);
    await world.client.send(script.go, undefined, { headers: { traceparent, tracestate } });
    (await attemptOf(endpoint, "go")).send(callOther());
    const callee = await attemptOf(endpoint, "other");
    callee.send(sendToThing);
    const below = await attemptOf(endpoint, "go", 2);
    for (const attempt of [callee, below]) {
      assert.deepEqual(traceOf(attempt), [traceparent, tracestate]);
      assert.deepEqual(inputHeaders(attempt), []);
    }
    assert.equal(below.headers[":path"], "/invoke/thing/go");
  });

  test("is recovered after a crash, including for the callee of a one-way call", async (t) => {
    const [endpoint, world] = await openWorld(t);
    await world.client.send(script.go, undefined, { headers: { traceparent } });
    const caller = await attemptOf(endpoint, "go");
    caller.send(sendOther);
    await attemptOf(endpoint, "other");
    caller.finish("done");
    await until(() => caller.closedWith !== undefined, "the caller's end");
    await world.crash();
    assert.deepEqual(traceOf(await attemptOf(endpoint, "other", 2)), [traceparent, undefined]);
  });

  test("is overridden by a trace header on the call itself, regardless of the header name's case", async (t) => {
    const [endpoint, world] = await openWorld(t);
    await world.client.send(script.go, undefined, { headers: { traceparent, tracestate } });
    (await attemptOf(endpoint, "go")).send(callOther([["TraceParent", another]]));
    assert.deepEqual(traceOf(await attemptOf(endpoint, "other")), [another, undefined]);
  });

  test("is absent if the request has none, and does not leak from other callers", async (t) => {
    const [endpoint, world] = await openWorld(t);
    await world.client.send(script.go, undefined, { headers: { traceparent } });
    await attemptOf(endpoint, "go");
    await world.client.send(script.go);
    const untraced = await attemptOf(endpoint, "go", 2);
    untraced.send(sendOther);
    for (const attempt of [untraced, await attemptOf(endpoint, "other")])
      assert.deepEqual(traceOf(attempt), [undefined, undefined]);
  });
});

describe("when the server emits its own spans", () => {
  async function openTraced(t: TestContext): Promise<[ScriptedRestate, SessionWorld, Span[]]> {
    const spans: Span[] = [];
    return [...(await openWorld(t, { spans: { add: (span) => spans.push(span) } })), spans];
  }
  const spanNamed = async (spans: readonly Span[], name: string): Promise<Span> => {
    await until(() => spans.some((span) => span.name === name), name);
    return spans.find((span) => span.name === name) as Span;
  };

  test("an attempt receives its own span id within the request's trace", async (t) => {
    const [endpoint, world, spans] = await openTraced(t);
    await world.client.send(script.go, undefined, { headers: { traceparent, tracestate } });
    const attempt = await attemptOf(endpoint, "go");
    attempt.finish("done");
    const { traceId, spanId } = await spanNamed(spans, "invocation-attempt script/go");
    assert.deepEqual(traceOf(attempt), [`00-${traceId}-${spanId}-01`, tracestate]);
    assert.equal(traceId, traceparent.split("-")[1]);
  });

  test("a callee joins the caller's trace, even if the request had no trace context", async (t) => {
    const [endpoint, world, spans] = await openTraced(t);
    await world.client.send(script.go);
    const caller = await attemptOf(endpoint, "go");
    caller.send(sendOther);
    const callee = await attemptOf(endpoint, "other");
    const { traceId, parentId } = await spanNamed(spans, "invocation-start script/other");
    assert.deepEqual(traceOf(caller), [`00-${traceId}-${parentId}-01`, undefined]);
    assert.equal(String(callee.headers["traceparent"]).split("-")[1], traceId);
  });

  test("an attempt is marked as not sampled if the request is not sampled", async (t) => {
    const [endpoint, world, spans] = await openTraced(t);
    await world.client.send(script.go, undefined, { headers: { traceparent: another } });
    const attempt = await attemptOf(endpoint, "go");
    attempt.finish("done");
    assert.match(String(attempt.headers["traceparent"]), /^00-1{32}-[0-9a-f]{16}-00$/);
    await until(() => world.engine.health().runningAttempts === 0, "its end");
    assert.deepEqual(spans, []);
  });
});

test("an invalid trace context is ignored", async (t) => {
  const [endpoint, world] = await openWorld(t);
  const [, trace = "", span = ""] = traceparent.split("-");
  const invalid = [
    "",
    traceparent.toUpperCase(),
    `00-${"0".repeat(32)}-${span}-01`,
    `00-${trace}-${"0".repeat(16)}-01`,
    `ff-${trace}-${span}-01`,
    `${traceparent}-more`,
    `01-${trace}-${span}-01more`,
    `${traceparent}, ${another}`,
    ` ${traceparent}`,
  ];
  for (const [index, value] of invalid.entries()) {
    await world.client.send(script.go, undefined, { headers: { traceparent: value, tracestate } });
    const attempt = await attemptOf(endpoint, "go", index + 1);
    assert.deepEqual(traceOf(attempt), [undefined, undefined], value);
    attempt.finish("done");
  }
  const later = `01-${trace}-${span}-01-what.comes`;
  await world.client.send(script.go, undefined, {
    headers: { traceparent: later, tracestate: "cannot\r\nbe: sent" },
  });
  assert.deepEqual(traceOf(await attemptOf(endpoint, "go", invalid.length + 1)), [later, undefined]);
});
