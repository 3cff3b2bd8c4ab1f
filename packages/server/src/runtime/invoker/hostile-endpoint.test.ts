/**
 * Tests a handler process that sends invalid or excessive messages, or keeps sending after its session has ended. Only the
 * offending invocation may be affected.
 */

import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { encodeMessage, ErrorBehavior, FrameWriter, MessageType } from "@holdfast/protocol";
import type { ProtocolMessage } from "@holdfast/protocol";
import { until } from "@holdfast/testkit";

import {
  proposal,
  run,
  script,
  ScriptedEndpoint,
  type ScriptedSession,
} from "./testing/scripted-endpoint.ts";
import { quickRetries, SessionWorld, settle } from "./testing/session-harness.ts";

let endpoint: ScriptedEndpoint;
let world: SessionWorld;

/**
 * Creates a new endpoint and engine for each test of the calling suite. Hooks registered outside a suite would apply to
 * every file.
 */
function freshForEachTest(): void {
  beforeEach(async () => {
    endpoint = await ScriptedEndpoint.listen();
    world = await SessionWorld.open(endpoint, {
      limits: { messageBytesMax: 100_000 },
      settings: quickRetries(3),
    });
  });
  afterEach(() => world.close());
}

/** Runs `misbehave` on a session of `go` while a session of `other` is also open. Returns the invocation id of `go`. */
async function besideAnother(misbehave: (session: ScriptedSession) => void): Promise<string> {
  let beside: ScriptedSession | undefined;
  endpoint.onJournal = (session) => {
    if (session.start.handler === "other") beside = session;
    else misbehave(session);
  };
  const other = await world.client.send(script.other);
  await until(() => beside !== undefined, "the session beside");
  const { invocationId } = await world.client.send(script.go);
  await until(
    () => ["paused", "completed", "suspended"].includes(world.status(invocationId)),
    "an end of the misbehaviour",
  );
  await settle();
  beside?.finish("unharmed");
  assert.equal(await other.attach(), "unharmed");
  assert.equal(world.row(other.invocationId).attempt, 1, "the session beside was not lost");
  assert.equal(endpoint.connections.length, 1, "the connection was kept");
  assert.deepEqual(world.failures, []);
  assert.deepEqual(verifyTables(world.engine.tables).problems, []);
  return invocationId;
}

const sleep = (completionId: number): ProtocolMessage => ({
  type: MessageType.Sleep,
  completionId,
  wakeUpAt: Date.now() + 3_600_000,
});

const output: ProtocolMessage = { type: MessageType.Output, result: { kind: "void" } };
const NOTHING = new Uint8Array(0);

describe("an invalid message pauses the session's invocation with a reason", () => {
  freshForEachTest();

  const cases: ReadonlyArray<[name: string, send: (session: ScriptedSession) => void, reason?: RegExp]> = [
    ["a message type that does not exist", (s) => s.sendRaw(0x0222, NOTHING)],
    ["a command type that does not exist", (s) => s.sendRaw(0x04ff, NOTHING)],
    [
      "a body that is not a message",
      (s) => s.sendRaw(MessageType.Run, Uint8Array.of(0xff, 0xff, 0xff, 0xff)),
    ],
    ["a Start of its own", (s) => s.send(s.start)],
    ["a second input", (s) => s.send({ type: MessageType.Input, headers: [], value: NOTHING })],
    [
      "a completion, as if it were the engine",
      (s) => s.send(run(1), { type: MessageType.RunCompletion, completionId: 1, result: { kind: "void" } }),
    ],
    [
      "a signal to itself as a notification",
      (s) => s.send({ type: MessageType.Signal, index: 1, result: { kind: "void" } }),
    ],
    ["an acknowledgement", (s) => s.send({ type: MessageType.RunAck, completionId: 1 })],
    ["a completion id that is in use", (s) => s.send(run(1), run(1)), /^protocol-violation: .*1/],
    ["a completion id of zero", (s) => s.sendRaw(MessageType.Run, encodeMessage(run(0)))],
    ["a step result for a command that is not a step", (s) => s.send(sleep(1), proposal(1))],
    [
      "a step failure for a command that is not a step",
      (s) =>
        s.send(sleep(1), {
          type: MessageType.RunAttemptFailed,
          completionId: 1,
          failure: { code: 500, message: "x" },
          failures: 1,
          nextDelayMs: 1,
        }),
    ],
    [
      "state in a plain service",
      (s) => s.send({ type: MessageType.SetState, key: "k", value: NOTHING }),
      /^state-not-allowed: /,
    ],
    [
      "a promise outside of a workflow",
      (s) => s.send({ type: MessageType.GetPromise, key: "p", completionId: 1 }),
    ],
    [
      "a suspension that waits for nothing",
      (s) => s.send({ type: MessageType.Suspension, completions: [], signals: [], namedSignals: [] }),
    ],
    [
      "a suspension for something it never asked for",
      (s) => s.send({ type: MessageType.Suspension, completions: [99], signals: [], namedSignals: [] }),
      /^protocol-violation: .*had never requested/,
    ],
    [
      "a message that is too large",
      (s) => s.sendRaw(MessageType.Output, new Uint8Array(200_000)),
      /^message-too-large: .*200000.*messageBytesMax.*100000/s,
    ],
  ];
  for (const [name, send, reason = /^protocol-violation: /] of cases) {
    it(name, async () => {
      const id = await besideAnother(send);
      assert.equal(world.status(id), "paused");
      assert.match(world.reason(id), reason);
      assert.equal(world.row(id).attempt, 1, "it was not tried again");
    });
  }
});

describe("messages that arrive after a session has ended are ignored", () => {
  freshForEachTest();

  it("commands after End", async () => {
    const id = await besideAnother((session) => {
      session.send(run(1), output, { type: MessageType.End }, run(2), proposal(2), output, {
        type: MessageType.End,
      });
    });
    assert.equal(world.status(id), "completed");
    assert.deepEqual(
      world.journal(id).map(({ type }) => type),
      [MessageType.Input, MessageType.Run, MessageType.Output],
    );
  });

  it("commands after an error", async () => {
    let sessions = 0;
    const id = await besideAnother((session) => {
      sessions += 1;
      session.send(
        {
          type: MessageType.Error,
          code: 500,
          message: "down",
          stacktrace: "",
          behavior: ErrorBehavior.Retry,
        },
        run(sessions),
        { type: MessageType.End },
      );
    });
    assert.equal(world.status(id), "paused");
    assert.equal(sessions, 3);
    assert.equal(world.row(id).commandCount, 1);
  });

  it("commands after a suspension", async () => {
    const id = await besideAnother((session) => {
      session.send(
        sleep(1),
        { type: MessageType.Suspension, completions: [1], signals: [1], namedSignals: [] },
        run(2),
      );
    });
    assert.equal(world.status(id), "suspended");
    assert.equal(world.row(id).commandCount, 2);
  });

  it("frames for sessions that never existed", async () => {
    const id = await besideAnother((session) => {
      const { writer } = session.connection;
      writer.appendMessage(4_000_000, run(1));
      writer.appendCloseSession(77, "whatever");
      writer.appendCredit(78, 1_000);
      session.finish("done");
    });
    assert.equal(world.status(id), "completed");
  });
});

describe("the connection itself", () => {
  freshForEachTest();

  it("tolerates pings, unknown connection-level frame types and unreadable close reasons", async () => {
    const id = await besideAnother((session) => {
      const { writer } = session.connection;
      writer.appendPing(new Uint8Array(5));
      writer.append(0xfc77, 0, new Uint8Array(10));
      writer.append(0xfc77, session.number, new Uint8Array(10));
      session.finish("done");
    });
    assert.equal(world.status(id), "completed");
  });

  it("is closed when it receives garbage, and its invocations are retried on a new connection", async () => {
    let isFirst = true;
    endpoint.onJournal = (session) => {
      if (isFirst) session.connection.socket.write(Buffer.from("GET / HTTP/1.1\r\n\r\n"));
      else session.finish("second connection");
      isFirst = false;
    };
    const handle = await world.client.send(script.go);
    assert.equal(await handle.attach(), "second connection");
    assert.equal(endpoint.connections.length, 2);
    await until(() => endpoint.connections[0]?.isClosed === true, "the end of the first connection");
    assert.deepEqual(world.failures, []);
  });

  it("loses no recorded entries when the endpoint closes it in the middle of a frame", async () => {
    const script1 = new FrameWriter();
    endpoint.onJournal = (session) => {
      if (session.start.knownEntries >= 3) {
        session.finish(`knew ${session.start.knownEntries}`);
        return;
      }
      script1.appendMessage(session.number, run(1));
      script1.appendMessage(session.number, proposal(1));
      script1.appendMessage(session.number, run(2));
      const bytes = script1.take();
      session.connection.socket.end(bytes.subarray(0, bytes.length - 3));
    };
    const handle = await world.client.send(script.go);
    assert.equal(await handle.attach(), "knew 3");
  });

  it("is reused later if the endpoint rejects sessions, and the rejections do not count as failures", async () => {
    let rejections = 0;
    endpoint.onJournal = (session) => {
      if (rejections < 6) {
        rejections += 1;
        session.connection.writer.appendCloseSession(session.number, "too many attempts here");
        session.connection.flush();
      } else session.finish("at last");
    };
    const handle = await world.client.send(script.go);
    await until(() => rejections > 0, "a refusal");
    await until(() => world.row(handle.invocationId).lastFailure !== undefined, "the reason");
    assert.match(world.row(handle.invocationId).lastFailure?.message ?? "", /too many attempts here/);
    assert.equal(await handle.attach(), "at last");
  });
});

describe("backpressure", () => {
  freshForEachTest();

  it("an endpoint that reads without granting credit receives at most the credit plus one message", async () => {
    const chunk = "x".repeat(50_000);
    const commands: ProtocolMessage[] = [];
    for (let id = 1; id <= 15; id++) commands.push(run(id), proposal(id, chunk));
    endpoint.onJournal = (session) => session.send(...commands);
    const { invocationId } = await world.client.send(script.go);
    await until(() => world.row(invocationId).journalLength === 31, "the journal");
    await world.request({ kind: "pause", id: invocationId });
    // These signals grow the journal to four times the credit.
    for (let i = 0; i < 60; i++) await world.signal(invocationId, "s", chunk);
    endpoint.onJournal = () => {};
    const before = endpoint.sessions.length;
    await world.request({ kind: "resume", id: invocationId, deployment: undefined });
    await until(() => endpoint.sessions.length > before, "the next attempt");
    const session = endpoint.sessions.at(-1);
    assert.ok(session);
    await until(() => session.receivedBytes > 1_000_000, "a credit's worth of journal");
    await settle();
    assert.ok(session.receivedBytes <= 1024 * 1024 + 100_000, `${session.receivedBytes} bytes were sent`);
    // Granting credit delivers the remaining entries in order.
    for (let grants = 0; session.received.length < session.start.knownEntries && grants < 100; grants++) {
      session.connection.writer.appendCredit(session.number, 300_000);
      session.connection.flush();
      await settle();
    }
    const sent = session.messages().map((message) => [message.type, encodeMessage(message).length]);
    const recorded = world
      .journal(invocationId)
      .map((message) => [message.type, encodeMessage(message).length]);
    assert.deepEqual(sent, recorded);
  });

  it("an endpoint that exceeds its credit is disconnected", async () => {
    // The log is blocked, so no messages are processed and no credit is granted.
    let flooding: ScriptedSession | undefined;
    endpoint.onJournal = (session) => {
      flooding = session;
    };
    const { invocationId } = await world.client.send(script.go);
    await until(() => flooding !== undefined, "the session");
    world.log.isHeld = true;
    for (let id = 1; id <= 60; id++) flooding?.send(run(id), proposal(id, "x".repeat(50_000)));
    await until(() => flooding?.isClosed === true, "the end of the session");
    world.log.resume();
    await until(() => world.status(invocationId) === "paused", "the pause");
    assert.match(world.reason(invocationId), /^protocol-violation: .*credit/);
    assert.ok(
      world.row(invocationId).journalBytes <= 1024 * 1024 + 200_000,
      `${world.row(invocationId).journalBytes}`,
    );
  });
});
