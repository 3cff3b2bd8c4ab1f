/**
 * Tests a Restate protocol endpoint that sends invalid or excessive messages, disconnects, or does not speak the protocol at
 * all. Only the offending invocation may be affected.
 */

import assert from "node:assert/strict";
import { constants } from "node:http2";
import { afterEach, beforeEach, describe, it } from "node:test";

import { verifyTables, type ApplySettings, type Invocation } from "@holdfast/engine";
import {
  encodeMessage,
  ErrorBehavior,
  MessageType,
  messageTypeName,
  type ProtocolMessage,
} from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import { script, START } from "../testing/scripted-endpoint.ts";
import { quickRetries, SessionWorld, settle } from "../testing/session-harness.ts";
import { frameOf, ScriptedRestate, type ScriptedAttempt } from "./testing/scripted-restate.ts";

const ATTEMPTS_MAX = 3;

let endpoint: ScriptedRestate;
let world: SessionWorld;

function freshForEachTest(more: Partial<ApplySettings> = {}): void {
  beforeEach(async () => {
    endpoint = await ScriptedRestate.listen();
    const settings = { ...quickRetries(ATTEMPTS_MAX), ...more };
    world = await SessionWorld.open(endpoint, { limits: { messageBytesMax: 100_000 }, settings });
  });
  afterEach(() => world.close());
}

/**
 * Runs `misbehave` in every attempt of `go` while an attempt of `other` is also running. Returns the invocation id of `go`
 * once it has settled.
 */
async function besideAnother(misbehave: (attempt: ScriptedAttempt) => void): Promise<string> {
  let beside: ScriptedAttempt | undefined;
  endpoint.onAttempt = (attempt) => {
    if (attempt.handler === "other") beside = attempt;
    else misbehave(attempt);
  };
  const other = await world.client.send(script.other);
  await until(() => beside !== undefined, "the attempt beside");
  beside?.answer();
  const { invocationId } = await world.client.send(script.go);
  await until(
    () => ["paused", "completed", "suspended"].includes(world.status(invocationId)),
    "an end of the misbehaviour",
  );
  beside?.finish("unharmed");
  assert.equal(await other.attach(), "unharmed");
  assert.equal(world.row(other.invocationId).attempt, 1, "the attempt beside was not lost");
  assert.deepEqual(world.failures, []);
  assert.deepEqual(verifyTables(world.engine.tables).problems, []);
  return invocationId;
}

const NOTHING = new Uint8Array(0);
const run = (completionId: number): ProtocolMessage => ({ type: MessageType.Run, completionId });
const END = frameOf(MessageType.End, NOTHING);

/** Returns a script that responds with a valid session head followed by the given bytes. */
const says =
  (...parts: readonly Uint8Array[]) =>
  (attempt: ScriptedAttempt): void => {
    attempt.answer();
    attempt.sendBytes(Buffer.concat(parts));
  };
const responses =
  (status: number, headers: Readonly<Record<string, string>> = {}) =>
  (attempt: ScriptedAttempt): void => {
    attempt.answer(status, headers);
    attempt.stream.end("<html>secret</html>");
  };
const header = (type: number, flags: number, length: number): Uint8Array => {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt16BE(type, 0);
  bytes.writeUInt16BE(flags, 2);
  bytes.writeUInt32BE(length, 4);
  return bytes;
};

describe("an invalid response exhausts the retry policy and then pauses the invocation with a reason:", () => {
  freshForEachTest();

  const rejected = (text: string) => new RegExp(`^endpoint-refused: .*${text}`);
  const violates = (text: string) => new RegExp(`^protocol-violation: .*${text}`);
  const otherVersion = { "content-type": "application/vnd.restate.invocation.v5" };
  const result = { kind: "void" } as const;
  const failure = { code: 500, message: "" };
  const notOfSdks: readonly ProtocolMessage[] = [
    START,
    { type: MessageType.Input, headers: [], value: NOTHING },
    { type: MessageType.RunCompletion, completionId: 1, result },
    { type: MessageType.Signal, index: 17, result },
    { type: MessageType.RunAck, completionId: 1 },
    // Only Holdfast's SDK sends these.
    { type: MessageType.RunAttemptFailed, completionId: 1, failure, failures: 1, nextDelayMs: 1 },
    { type: MessageType.Reschedule, target: "inv_1", invokeAt: 1, completionId: 1 },
    { type: MessageType.AppendList, key: "items", items: [] },
  ];
  const cases: ReadonlyArray<[name: string, misbehave: (attempt: ScriptedAttempt) => void, reason: RegExp]> =
    [
      [
        "a web page",
        responses(200, { "content-type": "text/html; charset=utf-8" }),
        rejected("returned 200 with text/html instead of application/vnd.restate.invocation.v7"),
      ],
      ["another version", responses(200, otherVersion), rejected("with [a-z/.]+.v5 instead of")],
      ["a redirect", responses(302, { location: "/elsewhere" }), rejected("302: redirects are not followed")],
      ["401", responses(401), rejected("401: .*identity key")],
      ["404", responses(404), rejected("404: it does not serve this handler")],
      ["413", responses(413), rejected("413: .*too large")],
      ["429", responses(429), rejected("429: it is overloaded")],
      ["500", responses(500), rejected("returned 500")],
      ["502", responses(502), rejected("gateway returned 502")],
      ["503", responses(503), rejected("503: it is overloaded")],
      [
        "a response that ends immediately",
        (attempt) => {
          attempt.answer();
          attempt.stream.end();
        },
        /^connection-lost: .*ended its response without reporting the attempt/,
      ],
      [
        "a stream that is reset",
        (attempt) => {
          attempt.answer();
          attempt.stream.destroy(new Error("not one byte more"));
        },
        /^connection-lost: .*reset \(INTERNAL_ERROR\)/,
      ],
      ["a message type that does not exist", says(header(0x0222, 0, 0)), violates("0x0222")],
      ["a command type that does not exist", says(header(0x04ff, 0, 0)), violates("0x04ff")],
      ...notOfSdks.map((message) => {
        const name = messageTypeName(message.type);
        return [
          name,
          says(frameOf(message.type, encodeMessage(message))),
          violates(`is not allowed to send ${name}`),
        ];
      }),
      [
        "a request for an acknowledgement that does not exist",
        says(header(MessageType.Run, 0x8000, 2), encodeMessage(run(1))),
        violates("Run has the flags 0x8000"),
      ],
      ["a body that is not a message", says(frameOf(MessageType.Run, Buffer.alloc(4, 0xff))), violates("")],
      [
        "an empty suspension",
        says(header(MessageType.Suspension, 0, 0)),
        violates("lists no completions or signals"),
      ],
    ];
  for (const [name, misbehave, reason] of cases) {
    it(name, async () => {
      const id = await besideAnother(misbehave);
      assert.equal(world.row(id).attempt, ATTEMPTS_MAX);
      const failed = world.row(id).events.find(({ kind }) => kind === "attempt-failed");
      assert.match(`${failed?.code}: ${failed?.message}`, reason);
      assert.match(world.reason(id), /Paused after 3 failed attempts/);
      assert.doesNotMatch(JSON.stringify(world.row(id).events), /secret|elsewhere/);
    });
  }
});

describe("an error that a retry cannot fix pauses the invocation immediately:", () => {
  freshForEachTest();

  it("a message that exceeds the size limit, before its body arrives", async () => {
    const id = await besideAnother(says(header(MessageType.Output, 0, 100_001)));
    assert.equal(world.row(id).attempt, 1);
    assert.equal(
      world.reason(id),
      "message-too-large: A message of 100001 bytes exceeds the limit session.messageBytesMax (100000)",
    );
  });

  it("a completion id that is already in use", async () => {
    const step = frameOf(MessageType.Run, encodeMessage(run(1)));
    const id = await besideAnother(says(step, step));
    assert.match(world.reason(id), /^protocol-violation: Completion id 1 is not free/);
  });
});

describe("an attempt of a Restate SDK", () => {
  freshForEachTest();

  it("is retried if it is cut off after any byte, and keeps the messages that it already sent", async () => {
    const step = frameOf(MessageType.Run, encodeMessage({ ...run(1), name: "step" } as ProtocolMessage));
    const result = frameOf(
      MessageType.ProposeRunCompletion,
      encodeMessage({
        type: MessageType.ProposeRunCompletion,
        completionId: 1,
        result: { kind: "value", value: new TextEncoder().encode("1") },
      }),
    );
    const session = Buffer.concat([step, result]);
    for (let cut = 0; cut <= session.length; cut++) {
      let attempts = 0;
      endpoint.onAttempt = (attempt) => {
        attempts += 1;
        attempt.answer();
        if (attempts > 1) {
          attempt.finish("whole");
          return;
        }
        attempt.stream.end(session.subarray(0, cut));
      };
      const { invocationId } = await world.client.send(script.go);
      assert.equal(await world.client.handle(invocationId).attach(), "whole");
      const recorded = world.journal(invocationId).map(({ type }) => type);
      const expected = [
        MessageType.Input,
        ...(cut >= step.length ? [MessageType.Run] : []),
        ...(cut >= session.length ? [MessageType.RunCompletion] : []),
        MessageType.Output,
      ];
      assert.deepEqual(recorded, expected, `cut after ${cut}`);
    }
    assert.deepEqual(verifyTables(world.engine.tables).problems, []);
  });

  const uncounted: Readonly<Record<string, (attempt: ScriptedAttempt) => void>> = {
    "that the endpoint refused to begin": ({ stream }) => stream.close(constants.NGHTTP2_REFUSED_STREAM),
    "whose version of the protocol is gone": responses(415),
    "that the endpoint asks to try again later": responses(503, { "retry-after": "0" }),
  };
  for (const [what, reject] of Object.entries(uncounted)) {
    it(`${what} does not count toward the retry policy's attempts`, async () => {
      endpoint.onAttempt = (attempt) => {
        if (endpoint.attempts.length <= ATTEMPTS_MAX) return reject(attempt);
        attempt.answer();
        return attempt.finish("begun");
      };
      assert.equal(await world.client.call(script.go), "begun");
    });
  }

  it("ends with its last message, regardless of what the endpoint sends afterwards", async () => {
    endpoint.onAttempt = (attempt) => {
      attempt.answer();
      attempt.finish("over");
      attempt.sendBytes(Buffer.concat([END, header(0x0222, 0xffff, 0xffffffff), Buffer.alloc(1_000_000)]));
    };
    assert.equal(await world.client.call(script.go), "over");
    await until(() => endpoint.attempts[0]?.closedWith !== undefined, "the end of the stream");
    assert.equal(endpoint.attempts[0]?.hasEnded, true);
  });

  it("has its request stream closed as soon as it ends", async () => {
    endpoint.onAttempt = (attempt) => {
      attempt.answer();
      attempt.send({
        type: MessageType.Error,
        code: 500,
        message: "no",
        stacktrace: "",
        behavior: ErrorBehavior.Retry,
      });
      attempt.stream.on("end", () => attempt.stream.end());
    };
    const { invocationId } = await world.client.send(script.go);
    await until(() => world.status(invocationId) === "paused", "the pause");
    await until(
      () => endpoint.attempts.every(({ closedWith }) => closedWith === constants.NGHTTP2_NO_ERROR),
      "the ends of all streams, none by a reset",
    );
  });

  it("is reset with CANCEL when it is killed", async () => {
    endpoint.onAttempt = (attempt) => attempt.answer();
    const { invocationId } = await world.client.send(script.go);
    await until(() => (endpoint.attempts[0]?.received.length ?? 0) === 2, "Start and input");
    await world.request({ kind: "kill", id: invocationId });
    await until(() => endpoint.attempts[0]?.closedWith === constants.NGHTTP2_CANCEL, "the reset");
  });

  it("has its steps acknowledged by completions, in order with the other notifications", async () => {
    endpoint.onAttempt = (attempt) => {
      attempt.answer();
      attempt.send(run(1), { type: MessageType.Sleep, completionId: 2, wakeUpAt: 1 });
      const result = { kind: "value", value: new TextEncoder().encode("1") } as const;
      attempt.send({ type: MessageType.ProposeRunCompletion, completionId: 1, result });
    };
    const { invocationId } = await world.client.send(script.go);
    await until(() => (endpoint.attempts[0]?.received.length ?? 0) === 4, "both notifications");
    const notifications = world.journal(invocationId).filter(({ type }) => type >= 0x8000);
    assert.deepEqual(endpoint.attempts[0]?.messages().slice(2), notifications);
    assert.deepEqual(
      new Set(notifications.map(({ type }) => type)),
      new Set([MessageType.RunCompletion, MessageType.SleepCompletion]),
    );
    await settle();
    assert.equal(endpoint.attempts.length, 1);
  });
});

/** Runs an invocation whose attempts fail with the error behavior `behavior`, and waits until it settles. */
async function failAskingFor(behavior: ErrorBehavior): Promise<Readonly<Invocation>> {
  endpoint.onAttempt = (attempt) => {
    attempt.answer();
    attempt.send({ type: MessageType.Error, code: 500, message: "no", stacktrace: "", behavior });
  };
  const { invocationId } = await world.client.send(script.go);
  await until(() => ["paused", "completed"].includes(world.status(invocationId)), "its end");
  return world.row(invocationId);
}

describe("a failed attempt of a Restate SDK determines the outcome of its invocation:", () => {
  freshForEachTest();

  it("the invocation is paused immediately", async () => {
    const { status, attempt } = await failAskingFor(ErrorBehavior.Pause);
    assert.deepEqual([status, attempt], ["paused", 1]);
  });

  it("the invocation fails immediately", async () => {
    const { status, attempt, result } = await failAskingFor(ErrorBehavior.Fail);
    assert.deepEqual([status, attempt], ["completed", 1]);
    assert.deepEqual(result, { kind: "failure", failure: { code: 500, message: "no" } });
  });
});

describe("before protocol version 7, a failed attempt of a Restate SDK", () => {
  freshForEachTest({ restateVersionMax: 6 });

  it("does not determine the outcome of its invocation", async () => {
    const { status, attempt } = await failAskingFor(ErrorBehavior.Fail);
    assert.deepEqual([status, attempt], ["paused", ATTEMPTS_MAX]);
  });
});
