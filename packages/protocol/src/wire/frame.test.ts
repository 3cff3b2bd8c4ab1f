import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { ProtocolError, type ProtocolErrorReason } from "../protocol-error.ts";
import { anyMessage } from "../testing/message-arbitrary.ts";
import {
  decodeRunningStepsFrame,
  decodeCreditFrame,
  decodeSessionEndReason,
  FRAME_HEADER_BYTES,
  FrameDecoder,
  FrameType,
  FrameWriter,
  type TransportFrame,
} from "./frame.ts";
import { decodeMessage, encodeMessage } from "./message-codec.ts";
import { MessageType } from "./message.ts";

const RUN = { type: MessageType.Run, completionId: 1, name: "step" } as const;

test("a frame has the documented bytes", () => {
  const writer = new FrameWriter();
  writer.appendMessage(7, RUN);
  assert.equal(
    hex(writer.take()),
    "00000008" + "0411" + "0000" + "00000007" + "c04f4fec" + "5801620473746570",
  );
});

test("appending returns the credit used, which is the body length without the header", () => {
  const writer = new FrameWriter();
  assert.equal(writer.appendMessage(7, RUN), 8);
  assert.equal(writer.append(MessageType.Run, 7, new Uint8Array(300)), 300);
  assert.equal(writer.append(MessageType.End, 7), 0);
  assert.equal(writer.length, 308 + 3 * FRAME_HEADER_BYTES);
});

test("the decoded frames do not depend on how the stream is chunked", async () => {
  const frame = fc.record({
    type: fc.nat(0xffff),
    session: fc.nat(0xffff_ffff),
    body: fc.oneof(fc.uint8Array({ maxLength: 40 }), fc.uint8Array({ minLength: 100, maxLength: 3000 })),
  });
  await fc.assert(
    fc.property(
      fc.array(frame, { maxLength: 12 }),
      fc.array(fc.integer({ min: 1, max: 2000 })),
      (frames, cuts) => {
        const writer = new FrameWriter();
        for (const { body, session, type } of frames) writer.append(type, session, body);
        const decoder = new FrameDecoder();
        const seen: TransportFrame[] = [];
        for (const chunk of chunksOf(writer.take(), cuts)) {
          seen.push(...decoder.push(chunk).map((one) => ({ ...one, body: one.body.slice() })));
        }
        assert.deepEqual(
          seen,
          frames.map((one) => ({ ...one, flags: 0 })),
        );
        assert.ok(decoder.isBetweenFrames);
      },
    ),
  );
});

test("messages encoded in place equal messages encoded separately", async () => {
  await fc.assert(
    fc.property(fc.array(anyMessage, { maxLength: 20 }), fc.nat(3), (messages, every) => {
      const inPlace = new FrameWriter({ bufferSize: 256 });
      const apart = new FrameWriter();
      const taken: Uint8Array[] = [];
      for (const [index, message] of messages.entries()) {
        inPlace.appendMessage(index, message);
        apart.append(message.type, index, encodeMessage(message));
        if (index % (every + 1) === 0) taken.push(inPlace.take());
      }
      taken.push(inPlace.take());
      assert.equal(hex(Buffer.concat(taken)), hex(apart.take()));
    }),
  );
});

test("byte fields that are not copied produce the same output", async () => {
  const step = fc.record({ message: anyMessage, isWritten: fc.boolean(), isRefused: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20 }), (steps) => {
      const referring = new FrameWriter({ bufferSize: 256, copiedBytesMax: 2, maxBodyBytes: 5_000 });
      const copying = new FrameWriter();
      const written: Uint8Array[] = [];
      const sink = { write: (bytes: Uint8Array): boolean => written.push(bytes) % 2 === 0 };
      for (const [index, { message, isWritten, isRefused }] of steps.entries()) {
        const bytes = copying.appendMessage(index, message);
        assert.equal(referring.appendMessage(index, message), bytes);
        if (isRefused) assert.throws(() => referring.append(1, 1, new Uint8Array(5_001)), ProtocolError);
        assert.equal(referring.append(message.type, index, encodeMessage(message)), bytes);
        copying.append(message.type, index, encodeMessage(message));
        if (isWritten) assert.equal(referring.writeTo(sink), written.length % 2 === 0);
      }
      const { length } = referring;
      const rest = referring.take();
      assert.equal(rest.length, length);
      assert.equal(hex(Buffer.concat([...written, rest])), hex(copying.take()));
    }),
  );
});

test("a large value is sent without copying, corked together with the surrounding bytes", () => {
  const value = new Uint8Array(20_000).fill(1);
  const writer = new FrameWriter();
  writer.appendMessage(1, RUN);
  writer.appendMessage(1, { type: MessageType.Output, result: { kind: "value", value }, name: "last" });
  const calls: Array<Uint8Array | string> = [];
  writer.writeTo({
    write: (bytes) => calls.push(bytes) > 0,
    cork: () => void calls.push("cork"),
    uncork: () => void calls.push("uncork"),
  });
  assert.deepEqual([calls[0], calls.at(-1), calls.length], ["cork", "uncork", 5]);
  assert.equal(calls[2], value);
});

test("bytes that were taken are never overwritten", () => {
  const writer = new FrameWriter({ bufferSize: 512 });
  const decoder = new FrameDecoder();
  const taken: Uint8Array[] = [];
  for (let index = 0; index < 500; index++) {
    writer.append(MessageType.Run, index, new Uint8Array(index % 100).fill(index));
    if (index % 3 === 0) taken.push(writer.take());
  }
  taken.push(writer.take());
  const frames = taken.flatMap((chunk) => [...decoder.push(chunk)]);
  assert.equal(frames.length, 500);
  for (const [index, { body, session }] of frames.entries()) {
    assert.equal(session, index);
    assert.deepEqual(body, new Uint8Array(index % 100).fill(index));
  }
});

test("an oversized body is rejected as soon as its header arrives", () => {
  const writer = new FrameWriter();
  writer.append(MessageType.Run, 1, new Uint8Array(1001));
  const header = writer.take().subarray(0, FRAME_HEADER_BYTES);
  assert.throws(
    () => new FrameDecoder({ maxBodyBytes: 1000 }).push(header),
    isRefused("frame-too-large", /maxBodyBytes/),
  );
  assert.deepEqual(new FrameDecoder({ maxBodyBytes: 1001 }).push(header), []);
});

test("an oversized body can be skipped, and the frames around it arrive however the bytes are split", async () => {
  const writer = new FrameWriter();
  writer.appendMessage(1, RUN);
  writer.append(MessageType.Output, 2, new Uint8Array(5_000));
  writer.appendMessage(3, RUN);
  const bytes = writer.take();
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 3000 })), (cuts) => {
      const decoder = new FrameDecoder({ maxBodyBytes: 100, tooLarge: "skip" });
      const seen: TransportFrame[] = [];
      for (const chunk of chunksOf(bytes, cuts)) seen.push(...decoder.push(chunk));
      assert.deepEqual(
        seen.map(({ session, type, body, skippedBytes }) => [session, type, body.length, skippedBytes]),
        [
          [1, MessageType.Run, 8, undefined],
          [2, MessageType.Output, 0, 5_000],
          [3, MessageType.Run, 8, undefined],
        ],
      );
      assert.ok(decoder.isBetweenFrames);
    }),
  );
});

test("a connection-level frame is never skipped", () => {
  const writer = new FrameWriter();
  writer.appendPing(new Uint8Array(5_000));
  const decoder = new FrameDecoder({ maxBodyBytes: 100, tooLarge: "skip" });
  assert.throws(() => decoder.push(writer.take()), isRefused("frame-too-large", /5000/));
});

test("a writer rejects what its peer would reject, and stays usable", () => {
  const writer = new FrameWriter({ maxBodyBytes: 100 });
  writer.appendMessage(1, RUN);
  assert.throws(
    () => writer.append(MessageType.Run, 1, new Uint8Array(101)),
    isRefused("frame-too-large", /maxBodyBytes/),
  );
  assert.throws(() => writer.appendMessage(1, { ...RUN, completionId: -1 }), RangeError);
  writer.appendMessage(2, RUN);
  assert.deepEqual(
    new FrameDecoder().push(writer.take()).map(({ session }) => session),
    [1, 2],
  );
});

test("lost frame alignment is detected at the next header", () => {
  const writer = new FrameWriter();
  writer.appendMessage(1, RUN);
  writer.appendMessage(2, RUN);
  const bytes = writer.take();
  for (let lost = 1; lost < FRAME_HEADER_BYTES; lost++) {
    assert.throws(
      () => new FrameDecoder().push(bytes.subarray(lost)),
      isRefused("frame-header-invalid", /header/),
    );
  }
});

test("every flipped bit in a header is detected", () => {
  const writer = new FrameWriter();
  writer.appendMessage(1, RUN);
  const bytes = writer.take();
  for (let bit = 0; bit < FRAME_HEADER_BYTES * 8; bit++) {
    const flipped = bytes.slice();
    flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    assert.throws(
      () => new FrameDecoder().push(flipped),
      isRefused("frame-header-invalid", /header/),
      `bit ${bit}`,
    );
  }
});

test("a header alone does not allocate memory for the whole body", () => {
  const writer = new FrameWriter();
  writer.append(MessageType.Run, 1, new Uint8Array(32 * 1024 * 1024));
  const bytes = writer.take();
  const before = process.memoryUsage().arrayBuffers;
  const decoders = Array.from({ length: 20 }, () => new FrameDecoder());
  for (const decoder of decoders) decoder.push(bytes.subarray(0, 1000));
  assert.ok(process.memoryUsage().arrayBuffers - before < 20 * 1024 * 1024);
  assert.equal(decoders[0]?.push(bytes.subarray(1000))[0]?.body.length, 32 * 1024 * 1024);
});

test("isBetweenFrames is false inside a frame and true after it", () => {
  const writer = new FrameWriter();
  writer.appendMessage(1, RUN);
  const bytes = writer.take();
  const decoder = new FrameDecoder();
  decoder.push(bytes.subarray(0, 3));
  assert.ok(!decoder.isBetweenFrames);
  decoder.push(bytes.subarray(3, 18));
  assert.ok(!decoder.isBetweenFrames);
  decoder.push(bytes.subarray(18));
  assert.ok(decoder.isBetweenFrames);
});

test("connection-level frames carry their payloads", () => {
  const writer = new FrameWriter();
  writer.appendPing(Uint8Array.of(1, 2));
  writer.appendPong(Uint8Array.of(1, 2));
  writer.appendCloseSession(5, "aborted: paused by an operator");
  writer.appendCredit(5, 65_536);
  writer.appendGoAway("shutting down");
  const [ping, pong, close, credit, goAway] = new FrameDecoder().push(writer.take());
  assert.deepEqual([ping?.type, ping?.session, ping?.body], [FrameType.Ping, 0, Uint8Array.of(1, 2)]);
  assert.deepEqual([pong?.type, pong?.session, pong?.body], [FrameType.Pong, 0, Uint8Array.of(1, 2)]);
  assert.deepEqual([close?.type, close?.session], [FrameType.CloseSession, 5]);
  assert.equal(decodeSessionEndReason(close?.body ?? new Uint8Array(0)), "aborted: paused by an operator");
  assert.deepEqual([credit?.type, credit?.session], [FrameType.Credit, 5]);
  assert.equal(decodeCreditFrame(credit?.body ?? new Uint8Array(0)), 65_536);
  assert.deepEqual([goAway?.type, goAway?.session], [FrameType.GoAway, 0]);
  assert.equal(decodeSessionEndReason(goAway?.body ?? new Uint8Array(0)), "shutting down");
});

test("an AtWork list is split into frames of less than a kilobyte, and the last frame is marked", () => {
  const ids = Array.from({ length: 100 }, (_, number) => `inv_1${String(number).padStart(33, "0")}`);
  for (const count of [0, 1, 32, 33, 100]) {
    const writer = new FrameWriter({ maxBodyBytes: 1_000 });
    writer.appendAtWork(ids.slice(0, count));
    const frames = new FrameDecoder().push(writer.take());
    assert.ok(frames.every(({ type, session }) => type === FrameType.AtWork && session === 0));
    const lists = frames.map(({ body }) => decodeRunningStepsFrame(body));
    assert.deepEqual(
      lists.flatMap(({ invocationIds }) => invocationIds),
      ids.slice(0, count),
    );
    assert.deepEqual(
      lists.map(({ goesOn }) => goesOn),
      lists.map((_, index) => index < lists.length - 1),
    );
  }
  assert.throws(
    () => decodeRunningStepsFrame(Uint8Array.of(0x0a, 1, 7)),
    isRefused("value-invalid", /1 bytes/),
  );
});

test("frame types and message types do not overlap", () => {
  for (const type of Object.values(FrameType)) {
    assert.throws(() => decodeMessage(type, new Uint8Array(0)), isRefused("message-type-unknown", /unknown/));
  }
});

function* chunksOf(bytes: Uint8Array, cuts: readonly number[]): Iterable<Uint8Array> {
  let at = 0;
  for (let index = 0; at < bytes.length; index++) {
    const length = cuts[index % Math.max(1, cuts.length)] ?? 1;
    yield bytes.slice(at, at + length);
    at += length;
  }
}

function isRefused(reason: ProtocolErrorReason, message: RegExp): (error: unknown) => boolean {
  return (error) => error instanceof ProtocolError && error.reason === reason && message.test(error.message);
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
