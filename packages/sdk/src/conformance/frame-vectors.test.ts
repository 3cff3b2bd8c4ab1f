import assert from "node:assert/strict";
import { test } from "node:test";

import {
  decodeCreditFrame,
  decodeListSlice,
  decodeMessage,
  decodeReceivedEvent,
  decodeRunningStepsFrame,
  decodeSessionEndReason,
  encodeListReadResult,
  encodeMessage,
  encodeReceivedEvent,
  FrameDecoder,
  FrameType,
  FrameWriter,
  MessageType,
} from "@holdfast/protocol";
import {
  decodeWithProto,
  encodeWithProto,
  listProtoFields,
  PROTO_TYPE_CODES,
  readProtocolVectors,
  type ProtoMessage,
} from "@holdfast/testkit/protocol-schema";

import { INVOCATION_ID } from "../testing/messages.ts";
import { fromHex, toHex } from "./testing/hex.ts";
import { SAMPLE_LIST_SLICE, SAMPLE_MESSAGES, SAMPLE_RECEIVED_EVENT } from "./testing/sample-messages.ts";

type Body = { name: string; code: number; body: string };
type Frame = Body & ProtoMessage & { session: number; header: string };
type Header = {
  length: number;
  code: number;
  flags: number;
  session: number;
  checkWord: number;
  header: string;
};

const vectors = readProtocolVectors("frames") as {
  checkWord: { seed: number; typeRotation: number; sessionRotation: number; cases: Header[] };
  messages: Frame[];
  connectionFrames: Frame[];
  values: Array<ProtoMessage & { name: string; body: string }>;
  equivalentBodies: Array<Body & { canonical: string }>;
  invalidBodies: Array<Body & { reason: string }>;
  invalidHeaders: Array<{ name: string; header: string; reason: string }>;
};
const described = [...vectors.messages, ...vectors.connectionFrames, ...vectors.values].filter(
  (vector) => "fields" in vector,
);

function named<Vector extends { name: string }>(list: Vector[], name: string): Vector {
  return list.find((vector) => vector.name === name) ?? assert.fail(`There is no vector "${name}"`);
}

function rotateLeft(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

test("the check word follows its published formula, and the decoder accepts it", () => {
  const { seed, typeRotation, sessionRotation, cases } = vectors.checkWord;
  for (const { length, code, flags, session, checkWord, header } of cases) {
    const rotated = rotateLeft((code << 16) | flags, typeRotation) ^ rotateLeft(session, sessionRotation);
    assert.equal((seed ^ length ^ rotated) >>> 0, checkWord);
    assert.equal(Number.parseInt(header.slice(24), 16), checkWord);
    const decoder = new FrameDecoder();
    const [frame] = [...decoder.push(fromHex(header)), ...decoder.push(new Uint8Array(length))];
    assert.deepEqual({ ...frame, body: frame?.body.length }, { type: code, flags, session, body: length });
  }
});

test("the codecs write and read every message vector", () => {
  assert.deepEqual(
    vectors.messages.map(({ name }) => name).toSorted(),
    Object.keys(SAMPLE_MESSAGES).toSorted(),
  );
  for (const [name, message] of Object.entries(SAMPLE_MESSAGES)) {
    const { code, session, header, body } = named(vectors.messages, name);
    const writer = new FrameWriter();
    writer.appendMessage(session, message);
    assert.equal(toHex(writer.take()), header + body, name);
    assert.deepEqual(decodeMessage(code, fromHex(body)), message, name);
  }
});

test("the codecs write and read the connection frames", () => {
  const writers: Record<string, (writer: FrameWriter) => void> = {
    Ping: (writer) => writer.appendPing(Uint8Array.of(1, 2)),
    Pong: (writer) => writer.appendPong(Uint8Array.of(1, 2)),
    CloseSession: (writer) => writer.appendCloseSession(3, "killed"),
    Credit: (writer) => writer.appendCredit(3, 524_288),
    GoAway: (writer) => writer.appendGoAway("shutdown"),
    "AtWork: empty": (writer) => writer.appendAtWork([], { sessionsMax: 10_000 }),
    "AtWork: fetches state": (writer) => writer.appendAtWork([], { sessionsMax: 10_000, fetchesState: true }),
    "AtWork: keeps results": (writer) => writer.appendAtWork([], { sessionsMax: 10_000, keepsResults: true }),
    "AtWork: one invocation": (writer) => writer.appendAtWork([INVOCATION_ID]),
  };
  for (const [name, write] of Object.entries(writers)) {
    const { header, body } = named(vectors.connectionFrames, name);
    const writer = new FrameWriter();
    write(writer);
    assert.equal(toHex(writer.take()), header + body, name);
  }
  const bodyOf = (name: string): Uint8Array => fromHex(named(vectors.connectionFrames, name).body);
  assert.equal(decodeSessionEndReason(bodyOf("CloseSession")), "killed");
  assert.equal(decodeCreditFrame(bodyOf("Credit")), 524_288);
  assert.deepEqual(decodeRunningStepsFrame(bodyOf("AtWork: continued")), {
    invocationIds: [INVOCATION_ID],
    goesOn: true,
  });
});

test("the codecs write and read the values inside completions", () => {
  const [slice, event] = [
    named(vectors.values, "ListSlice").body,
    named(vectors.values, "ReceivedEvent").body,
  ];
  assert.equal(toHex(encodeListReadResult(SAMPLE_LIST_SLICE)), slice);
  assert.deepEqual(decodeListSlice(fromHex(slice)), SAMPLE_LIST_SLICE);
  assert.equal(toHex(encodeReceivedEvent(SAMPLE_RECEIVED_EVENT)), event);
  assert.deepEqual(decodeReceivedEvent(fromHex(event)), SAMPLE_RECEIVED_EVENT);
});

test("the codecs accept equivalent encodings", () => {
  for (const { name, code, body, canonical } of vectors.equivalentBodies)
    assert.equal(toHex(encodeMessage(decodeMessage(code, fromHex(body)))), canonical, name);
});

test("the codecs reject invalid bodies and headers", () => {
  for (const { name, code, body, reason } of vectors.invalidBodies)
    assert.throws(() => decodeMessage(code, fromHex(body)), { reason }, name);
  for (const { name, header, reason } of vectors.invalidHeaders)
    assert.throws(() => new FrameDecoder().push(fromHex(header)), { reason }, name);
});

test("holdfast.proto and the vectors have every type code", () => {
  const codes = { ...MessageType, ...FrameType };
  assert.deepEqual(Object.fromEntries(PROTO_TYPE_CODES), codes);
  const frames = [...vectors.messages, ...vectors.connectionFrames];
  assert.deepEqual(Object.fromEntries(frames.map(({ type, code }) => [type, code])), codes);
});

test("protobufjs reads the vectors with holdfast.proto, and they use every field", () => {
  const seen = new Set<string>();
  for (const { name, type, body, fields, meta } of described) {
    assert.deepEqual(
      decodeWithProto(type, fromHex(body), { seen }),
      { type, fields, ...(meta && { meta }) },
      name,
    );
    // The field order can differ. A field that is missing from holdfast.proto would shorten the body.
    assert.equal(encodeWithProto({ type, fields, ...(meta && { meta }) }).length, body.length / 2, name);
  }
  assert.deepEqual(
    listProtoFields().filter((field) => !seen.has(field)),
    [],
  );
});

test("the codecs read what protobufjs writes with holdfast.proto", () => {
  for (const vector of vectors.messages)
    assert.deepEqual(
      decodeMessage(vector.code, encodeWithProto(vector)),
      SAMPLE_MESSAGES[vector.name],
      vector.name,
    );
});
