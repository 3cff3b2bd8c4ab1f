/** Tests the session behavior that changes in version 7 of the Restate protocol. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

import type { JournalEntry } from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  decodeMessage,
  encodeMessage,
  ErrorBehavior,
  MessageType,
  type ErrorMessage,
  type ProtocolMessage,
  type SuspensionMessage,
} from "@holdfast/protocol";

import { frameOf } from "./testing/scripted-restate.ts";
import { entry, input, open, signal, slept } from "./testing/session-harness.ts";

const AWAITING_ON = 0x0006;
const version = 7;
const EMPTY = new Uint8Array(0);

const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text.replaceAll(" ", ""), "hex"));

/** Returns a proposal frame that requests an acknowledgement. */
function proposal(completionId: number): Uint8Array {
  const result = { kind: "value", value: Uint8Array.of(1) } as const;
  const message: ProtocolMessage = { type: MessageType.ProposeRunCompletion, completionId, result };
  const frame = frameOf(message.type, encodeMessage(message));
  frame[2] = 0x80;
  return frame;
}

const ran = (completionId: number): JournalEntry =>
  entry({
    type: MessageType.RunCompletion,
    completionId,
    result: { kind: "value", value: Uint8Array.of(1) },
  });
const settled = (index: number): JournalEntry =>
  entry({ type: MessageType.Signal, index, result: { kind: "void" } });

/** Wraps `body` in field 4. */
function nested(body: Uint8Array): Uint8Array {
  const length: number[] = [];
  for (let rest = body.length; ; rest >>>= 7) {
    length.push(rest > 127 ? (rest & 127) | 128 : rest);
    if (rest <= 127) break;
  }
  return Buffer.concat([Uint8Array.of(0x22, ...length), body]);
}

/** A tree that waits for any of: completions 1 to 3, both completion 4 and awakeable 17, the signal "go", or a cancel. */
const TREE = nested(
  Buffer.concat([
    nested(
      Buffer.concat([hex("0a 03 010203"), nested(hex("0a 01 04 12 01 11 28 02")), hex("1a 02 676f 28 01")]),
    ),
    hex("12 01 01 28 01"),
  ]),
);

async function awaitedBy(
  body: Uint8Array,
  journal: readonly JournalEntry[],
  hasEnded = true,
): Promise<SuspensionMessage> {
  const { exchange, session, heard, begin } = open(journal, { version });
  begin();
  if (hasEnded) session.requestSuspend();
  await turn();
  exchange.listener.onData(frameOf(MessageType.Suspension, body));
  return heard.messages[0] as SuspensionMessage;
}

describe("a Restate protocol version 7 session", () => {
  it("sends the handler the idempotency key of its invocation", () => {
    const { exchange, begin } = open([input], { version, start: { idempotencyKey: "once" } });
    begin();
    const body = Buffer.from(exchange.frames[0]?.body ?? EMPTY);
    // Field 12, a four-byte string, follows the seed.
    assert.match(body.toString("hex"), /480162046f6e6365$/);
    const without = open([input], { version });
    without.begin();
    assert.match(Buffer.from(without.exchange.frames[0]?.body ?? EMPTY).toString("hex"), /4801$/);
    const before = open([input], { version: 6, start: { idempotencyKey: "once" } });
    before.begin();
    assert.match(Buffer.from(before.exchange.frames[0]?.body ?? EMPTY).toString("hex"), /4801$/);
  });

  it("acknowledges a step with a separate message if requested, in order with the other notifications", async () => {
    const { exchange, session, heard, begin } = open([input], { version });
    begin();
    exchange.listener.onData(proposal(7));
    session.deliver(slept(1));
    session.ackRun(7, ran(7));
    session.ackRun(8, ran(8));
    session.deliver(slept(2));
    await turn();
    const { SleepCompletion, RunAck, RunCompletion } = MessageType;
    assert.deepEqual(exchange.types().slice(2), [SleepCompletion, RunAck, RunCompletion, SleepCompletion]);
    const ack = exchange.frames[3];
    assert.deepEqual(ack, { type: RunAck, flags: 0, body: hex("08 07") });
    assert.equal(heard.messages.length, 1);
  });

  it("does not forward the handler's reports of what it is waiting for, however often they arrive", () => {
    const { exchange, heard, begin } = open([input], { version });
    begin();
    for (let times = 0; times < 3; times++)
      exchange.listener.onData(frameOf(AWAITING_ON, hex("0a 04 0a 01 01 28 01")));
    exchange.listener.onData(
      frameOf(MessageType.Run, encodeMessage({ type: MessageType.Run, completionId: 1 })),
    );
    assert.deepEqual([heard.messages.length, heard.lost], [1, undefined]);
  });

  it("returns the handler's latest report of what it is waiting for on request", async () => {
    const { exchange, session, heard, begin } = open([input], { version });
    begin();
    assert.equal(session.requestAwaited(), false, "it has said nothing");
    exchange.listener.onData(frameOf(AWAITING_ON, hex("0a 05 0a 01 01 28 01")));
    exchange.listener.onData(frameOf(AWAITING_ON, hex("0a 09 0a 01 02 12 01 11 1a 01 67")));
    assert.equal(session.requestAwaited(), true);
    await turn();
    assert.deepEqual(heard.messages, [
      { type: MessageType.Awaiting, completions: [2], signals: [17], namedSignals: [["g", 0]] },
    ]);
    exchange.listener.onData(frameOf(AWAITING_ON, hex("0a 7f")));
    assert.equal(session.requestAwaited(), false, "it cannot be read");
    assert.equal(heard.lost, undefined);
  });

  it("lets the SDK decide whether an error is retried", () => {
    for (const behavior of Object.values(ErrorBehavior)) {
      const { heard, say, begin } = open([input], { version });
      begin();
      say({ type: MessageType.Error, code: 500, message: "no", stacktrace: "", behavior });
      assert.equal((heard.messages[0] as ErrorMessage).behavior, behavior);
      assert.deepEqual(decodeMessage(MessageType.Error, heard.bodies[0] ?? EMPTY), heard.messages[0]);
    }
  });

  it("decodes the scope and limit key of a call, and the scope of an attach target", () => {
    const call = { service: "a", handler: "b", key: "", parameter: EMPTY, headers: [] };
    const flow = { scope: "tenant-1", limitKey: "api/eu" };
    const messages: readonly ProtocolMessage[] = [
      { type: MessageType.Call, ...call, ...flow, invocationIdCompletionId: 1, completionId: 2 },
      { type: MessageType.OneWayCall, ...call, ...flow, invokeAt: 0, invocationIdCompletionId: 3 },
      {
        type: MessageType.AttachInvocation,
        target: { kind: "workflow", service: "a", key: "k", scope: "tenant-1" },
        completionId: 4,
      },
    ];
    const { heard, say, begin } = open([input], { version });
    begin();
    for (const message of messages) say(message);
    assert.deepEqual([heard.messages, heard.lost], [messages, undefined]);
  });

  it("sends the scope and limit key of its own invocation", () => {
    const { exchange, begin } = open([input], { version, start: { scope: "s", limitKey: "a" } });
    begin();
    const start = decodeMessage(MessageType.Start, exchange.frames[0]?.body ?? EMPTY);
    assert.deepEqual(start.type === MessageType.Start && [start.scope, start.limitKey], ["s", "a"]);
  });
});

describe("a Restate protocol version 7 suspension", () => {
  it("waits for each leaf of its tree once", async () => {
    const suspension = await awaitedBy(TREE, [input]);
    assert.deepEqual(suspension, {
      type: MessageType.Suspension,
      completions: [1, 2, 3, 4],
      signals: [17, CANCEL_SIGNAL_INDEX],
      namedSignals: [["go", 0]],
    });
  });

  it("omits notifications that the handler has received, but still waits for another cancel or named signal", async () => {
    const journal = [input, slept(2), settled(17), settled(CANCEL_SIGNAL_INDEX), signal("go")];
    assert.deepEqual(await awaitedBy(TREE, journal), {
      type: MessageType.Suspension,
      completions: [1, 3, 4],
      signals: [CANCEL_SIGNAL_INDEX],
      namedSignals: [["go", 1]],
    });
  });

  it("treats an acknowledged step as received, unless the acknowledgement came too late", async () => {
    for (const isLate of [false, true]) {
      const { exchange, session, heard, begin } = open([input], { version });
      begin();
      exchange.listener.onData(proposal(1));
      if (isLate) session.requestSuspend();
      session.ackRun(1, ran(1));
      session.requestSuspend();
      await turn();
      exchange.listener.onData(frameOf(MessageType.Suspension, hex("22 06 0a 02 01 05 28 02")));
      assert.deepEqual((heard.messages[1] as SuspensionMessage).completions, isLate ? [1, 5] : [5]);
    }
  });

  it("waits for every leaf if the SDK has not read the whole request", async () => {
    assert.deepEqual(
      (await awaitedBy(hex("22 06 0a 02 01 02 28 02"), [input, slept(2)], false)).completions,
      [1, 2],
    );
  });

  it("is left unchanged for the state machine to reject if it waits only for received notifications", async () => {
    assert.deepEqual((await awaitedBy(hex("22 05 0a 01 02 28 02"), [input, slept(2)])).completions, [2]);
  });

  it("is a protocol violation if it waits for nothing, including in the old format", () => {
    for (const body of ["", "22 00", "0a 01 01", "22 02 22 00"]) {
      const { exchange, heard, begin } = open([input], { version });
      begin();
      exchange.listener.onData(frameOf(MessageType.Suspension, hex(body)));
      assert.match(heard.lost ?? "", /^protocol-violation: The Suspension message lists no completions/);
    }
  });

  it("may be nested to any depth", async () => {
    let body: Uint8Array = hex("0a 01 01");
    for (let level = 0; level < 10_000; level++) body = nested(body);
    assert.deepEqual((await awaitedBy(body, [input])).completions, [1]);
  });
});

describe("a frame that exists only in version 7", () => {
  it("is a protocol violation in earlier versions", () => {
    const frames = [proposal(1), frameOf(AWAITING_ON, hex("0a 04 0a 01 01 28 01"))];
    for (const frame of frames) {
      const { exchange, heard, begin } = open([input], { version: 6 });
      begin();
      exchange.listener.onData(frame);
      assert.match(heard.lost ?? "", /^protocol-violation: /);
    }
  });
});
