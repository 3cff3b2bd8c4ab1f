/** Tests the order of a session's reads and writes, its backpressure, and how long it waits for the response to end. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

import { decodeMessage, encodeMessage, MessageType, type SuspensionMessage } from "@holdfast/protocol";

import { frameOf } from "./testing/scripted-restate.ts";
import { entry, input, open, signal, slept } from "./testing/session-harness.ts";

const DRAIN_TIMEOUT_MS = 5_000;

describe("a Restate protocol session", () => {
  it("sends Start and the whole journal in order once the request is writable", () => {
    const { exchange, begin } = open([input, slept(1), signal("a")]);
    assert.deepEqual(exchange.log, []);
    begin();
    assert.deepEqual(exchange.types(), [
      MessageType.Start,
      MessageType.Input,
      MessageType.SleepCompletion,
      MessageType.Signal,
    ]);
    assert.deepEqual(exchange.log, ["write"]);
  });

  it("in request/response mode ends the request after the journal and sends nothing more", async () => {
    const { exchange, session, begin } = open([input], { isRequestResponse: true });
    begin();
    session.deliver(slept(1));
    session.ackRun(2, slept(2));
    session.requestSuspend();
    await turn();
    assert.deepEqual(exchange.log, ["write", "end"]);
  });

  it("delivers notifications and acknowledgements in order, batching those of one tick", async () => {
    const { exchange, session, begin } = open();
    begin();
    const run = entry({
      type: MessageType.RunCompletion,
      completionId: 7,
      result: { kind: "value", value: new Uint8Array(1) },
    });
    session.deliver(slept(1));
    session.ackRun(7, run);
    session.deliver(slept(2));
    await turn();
    const { SleepCompletion, RunCompletion } = MessageType;
    assert.deepEqual(exchange.types().slice(2), [SleepCompletion, RunCompletion, SleepCompletion]);
    assert.deepEqual(exchange.log, ["write", "write"]);
  });

  it("requests a suspension by ending the request after the entries already delivered", async () => {
    const { exchange, session, begin } = open();
    begin();
    session.deliver(slept(1));
    session.requestSuspend();
    session.deliver(slept(2));
    await turn();
    assert.deepEqual(exchange.types().slice(2), [MessageType.SleepCompletion]);
    assert.deepEqual(exchange.log, ["write", "write", "end"]);
  });

  it("requests an early suspension by ending the request", async () => {
    const { exchange, session, begin } = open();
    begin();
    session.suspendEarly();
    await turn();
    assert.deepEqual(exchange.log, ["write", "end"]);
  });

  it("stops writing under backpressure and resumes where it stopped", async () => {
    const large = entry({ type: MessageType.Input, headers: [], value: new Uint8Array(100_000) });
    const { exchange, session, begin } = open([
      large,
      ...Array.from({ length: 5 }, (_, at) => slept(at + 1)),
    ]);
    exchange.chunksMax = 1;
    begin();
    session.requestSuspend();
    await turn();
    assert.deepEqual([exchange.log, exchange.types()], [["write"], [MessageType.Start]]);
    exchange.chunksMax = 1;
    exchange.listener.onWritable();
    assert.deepEqual(exchange.types(), [MessageType.Start, MessageType.Input]);
    exchange.chunksMax = Number.POSITIVE_INFINITY;
    exchange.listener.onWritable();
    assert.equal(exchange.frames.length, 7);
    assert.deepEqual(exchange.log, ["write", "write", "write", "end"]);
  });

  it("keeps reading while it cannot write", () => {
    const { exchange, heard, say, begin } = open();
    exchange.chunksMax = 1;
    begin();
    say({ type: MessageType.Run, completionId: 1 });
    assert.equal(heard.messages.length, 1);
    assert.ok(!exchange.log.includes("pause"));
  });

  it("stops reading while the engine has a megabyte of unprocessed messages", () => {
    const { exchange, session, heard, say, begin } = open();
    begin();
    const value = { kind: "value", value: new Uint8Array(400_000) } as const;
    for (let id = 1; id <= 3; id++)
      say({ type: MessageType.ProposeRunCompletion, completionId: id, result: value });
    assert.deepEqual(exchange.log, ["write", "pause"]);
    session.consumed(heard.bytes[0] ?? 0);
    assert.deepEqual(exchange.log, ["write", "pause"], "half of it is still to do");
    session.consumed((heard.bytes[1] ?? 0) + (heard.bytes[2] ?? 0));
    assert.deepEqual(exchange.log, ["write", "pause", "resume"]);
  });

  it("also stops reading while the engine has thousands of unprocessed messages without a body", () => {
    const { exchange, session, heard, say, begin } = open();
    begin();
    for (let sent = 0; sent < 10_000 && !exchange.log.includes("pause"); sent++)
      say({ type: MessageType.ClearAllState });
    assert.deepEqual(exchange.log, ["write", "pause"]);
    session.consumed(heard.bytes.reduce((sum, bytes) => sum + bytes, 0));
    assert.deepEqual(exchange.log, ["write", "pause", "resume"]);
  });

  it("adds to a suspension how many signals of each name were sent to the handler", async () => {
    const { session, heard, say, begin } = open([input, signal("a"), signal("b")]);
    begin();
    session.deliver(signal("a"));
    session.requestSuspend();
    session.deliver(signal("a"));
    await turn();
    const namedSignals = ["a", "b", "c"].map((name) => [name, 0] as const);
    say({ type: MessageType.Suspension, completions: [1], signals: [1], namedSignals });
    const [suspension] = heard.messages as [SuspensionMessage];
    assert.deepEqual(suspension.namedSignals, [
      ["a", 2],
      ["b", 1],
      ["c", 0],
    ]);
    assert.deepEqual(decodeMessage(MessageType.Suspension, heard.bodies[0] ?? new Uint8Array(0)), suspension);
  });

  it("forwards the bytes of a command unchanged, including unknown fields", () => {
    const { exchange, heard, begin } = open();
    begin();
    const body = Buffer.concat([
      encodeMessage({ type: MessageType.Run, completionId: 1, name: "step" }),
      // Field 99, a one-character string.
      Buffer.from("9a060178", "hex"),
    ]);
    exchange.listener.onData(frameOf(MessageType.Run, body));
    assert.deepEqual(Buffer.from(heard.bodies[0] ?? []), body);
  });

  it("waits for the SDK to end its response, and resets the stream after a timeout", () => {
    const { clock, exchange, say, begin } = open();
    begin();
    say({ type: MessageType.End });
    assert.deepEqual(exchange.log, ["write", "end"]);
    assert.deepEqual(clock.waits, [DRAIN_TIMEOUT_MS]);
    clock.runOut(DRAIN_TIMEOUT_MS);
    assert.deepEqual(exchange.log, ["write", "end", "cancel"]);
  });

  it("clears its timer when the SDK ends its response", () => {
    const { clock, exchange, heard, say, begin } = open();
    begin();
    say({ type: MessageType.End });
    exchange.listener.onEnd();
    assert.deepEqual([clock.waits, heard.lost], [[], undefined]);
    assert.deepEqual(exchange.log, ["write", "end"]);
  });

  it("resets the stream when aborted and ignores further messages", () => {
    const { exchange, session, heard, say, begin } = open();
    begin();
    session.abort("killed");
    say({ type: MessageType.End });
    exchange.listener.onBroken("gone", true);
    session.abort("again");
    assert.deepEqual([heard.messages, heard.lost], [[], undefined]);
    assert.deepEqual(exchange.log, ["write", "cancel"]);
  });

  it("sends the caller an empty value if the callee returned nothing", () => {
    const responses = [MessageType.CallCompletion, MessageType.AttachInvocationCompletion] as const;
    for (const type of responses) {
      const completion = entry({ type, completionId: 2, result: { kind: "void" } });
      const { exchange, begin } = open([input, completion]);
      begin();
      const sent = decodeMessage(type, exchange.frames.at(-1)?.body ?? new Uint8Array(0));
      assert.deepEqual(sent, { type, completionId: 2, result: { kind: "value", value: new Uint8Array(0) } });
    }
  });

  it("drops failure metadata in version 5, which does not support it, and keeps it in later versions", () => {
    const failure = { code: 409, message: "no", metadata: [["a", "b"]] } as const;
    const plain = { code: 409, message: "no" };
    const result = { kind: "failure", failure } as const;
    const notifications = [
      { type: MessageType.CallCompletion, completionId: 2, result },
      { type: MessageType.AttachInvocationCompletion, completionId: 2, result },
      { type: MessageType.GetInvocationOutputCompletion, completionId: 2, result },
      { type: MessageType.GetPromiseCompletion, completionId: 2, result },
      { type: MessageType.PeekPromiseCompletion, completionId: 2, result },
      { type: MessageType.CompletePromiseCompletion, completionId: 2, result },
      { type: MessageType.RunCompletion, completionId: 2, result },
      { type: MessageType.Signal, signalName: "s", result },
    ] as const;
    for (const message of notifications) {
      for (const version of [5, 6, 7]) {
        const { exchange, begin } = open([input, entry(message)], { version });
        begin();
        const sent = decodeMessage(message.type, exchange.frames.at(-1)?.body ?? new Uint8Array(0));
        const expected = { kind: "failure", failure: version === 5 ? plain : failure };
        assert.deepEqual("result" in sent && sent.result, expected, `${message.type} in version ${version}`);
      }
    }
  });
});
