import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { LOG_FRAME_HEADER_BYTES, logFrameSize } from "./frame.ts";
import type { LogBatch } from "./log.ts";
import { LOG_MAILBOX_SLOTS, LogWriterMailboxSender, LogWriterMailboxReceiver } from "./writer-mailbox.ts";

function batchOf(position: number, bytes: number): LogBatch {
  return { position, payload: new Uint8Array(bytes).fill(position % 251) };
}

function mailbox(): { sender: LogWriterMailboxSender; taker: LogWriterMailboxReceiver } {
  const sender = new LogWriterMailboxSender();
  return { sender, taker: new LogWriterMailboxReceiver(sender.memory) };
}

describe("the mailbox of the log's thread", () => {
  it("delivers requests in order, with each payload at its frame's offset", () => {
    const { sender, taker } = mailbox();
    assert.equal(sender.send([batchOf(7, 10), batchOf(8, 600)]), undefined);
    assert.equal(sender.send([batchOf(9, 0)]), undefined);
    assert.equal(taker.take(), undefined, "nothing is there before the bell");
    sender.ring();
    const first = taker.take();
    assert.ok(typeof first === "object");
    assert.deepEqual([first.firstPosition, first.payloadBytes], [7, [10, 600]]);
    assert.deepEqual(
      first.bytes.slice(LOG_FRAME_HEADER_BYTES, LOG_FRAME_HEADER_BYTES + 10),
      batchOf(7, 10).payload,
    );
    const second = logFrameSize(10) + LOG_FRAME_HEADER_BYTES;
    assert.deepEqual(first.bytes.slice(second, second + 600), batchOf(8, 600).payload);
    const next = taker.take();
    assert.ok(typeof next === "object");
    assert.deepEqual([next.firstPosition, next.payloadBytes], [9, [0]]);
    assert.equal(taker.take(), undefined);
  });

  it("preserves the order of a request that is too large for shared memory", () => {
    const { sender, taker } = mailbox();
    sender.send([batchOf(1, 10)]);
    const large = sender.send([batchOf(2, 12 * 1024 * 1024)]);
    sender.send([batchOf(3, 10)]);
    sender.ring();
    assert.deepEqual([large?.firstPosition, large?.payloadBytes], [2, [12 * 1024 * 1024]]);
    assert.ok(typeof taker.take() === "object");
    assert.equal(taker.take(), "message");
    assert.ok(typeof taker.take() === "object");
  });

  it("uses the overflow area for one large request at a time", () => {
    const { sender, taker } = mailbox();
    const size = 2_000_000;
    sender.send([batchOf(1, 10)]);
    assert.equal(sender.send([batchOf(2, size)]), undefined);
    sender.ring();
    taker.take();
    sender.freed(1);
    assert.equal(sender.send([batchOf(3, size)])?.firstPosition, 3);
    const large = taker.take();
    assert.ok(typeof large === "object");
    assert.ok(
      Buffer.alloc(size, 2).equals(
        large.bytes.subarray(LOG_FRAME_HEADER_BYTES, LOG_FRAME_HEADER_BYTES + size),
      ),
    );
    sender.freed(1);
    assert.equal(sender.send([batchOf(4, size)]), undefined);
  });

  it("falls back to a message for more batches than a slot can list", () => {
    const { sender, taker } = mailbox();
    const batches = Array.from({ length: 200 }, (_, index) => batchOf(index + 1, 8));
    assert.equal(sender.send(batches)?.payloadBytes.length, 200);
    sender.ring();
    assert.equal(taker.take(), "message");
  });

  it("is full while every slot awaits a response, and reuses freed slots", () => {
    const { sender, taker } = mailbox();
    let position = 1;
    for (let round = 0; round < 3; round++) {
      for (let slot = 0; slot < LOG_MAILBOX_SLOTS; slot++) {
        assert.ok(sender.hasFreeSlot);
        sender.send([batchOf(position++, 100 + round)]);
      }
      assert.ok(!sender.hasFreeSlot);
      sender.ring();
      for (let slot = 0; slot < LOG_MAILBOX_SLOTS; slot++) {
        const taken = taker.take();
        assert.ok(typeof taken === "object");
        assert.deepEqual(taken.payloadBytes, [100 + round]);
      }
      sender.freed(LOG_MAILBOX_SLOTS);
    }
  });

  it("carries 53-bit positions", () => {
    const { sender, taker } = mailbox();
    for (const position of [2 ** 31, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER]) {
      sender.send([batchOf(position, 1)]);
      sender.ring();
      const taken = taker.take();
      assert.ok(typeof taken === "object");
      assert.equal(taken.firstPosition, position);
      sender.freed(1);
    }
  });

  it("does not miss a bell that rang between listen and wait", () => {
    const { sender, taker } = mailbox();
    taker.listen();
    assert.equal(taker.take(), undefined);
    sender.send([batchOf(1, 1)]);
    sender.ring();
    assert.ok(taker.wait(Number.POSITIVE_INFINITY));
    assert.ok(typeof taker.take() === "object");
  });

  it("times out when nothing arrives", () => {
    const { taker } = mailbox();
    taker.listen();
    assert.ok(!taker.wait(1));
  });
});
