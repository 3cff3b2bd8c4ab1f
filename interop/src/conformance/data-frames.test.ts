import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { DataFrames } from "./data-frames.ts";

const DATA = 0;
const HEADERS = 1;

function frame(type: number, length: number): Uint8Array {
  const bytes = new Uint8Array(9 + length).fill(0xee);
  bytes.set([length >> 16, (length >> 8) & 255, length & 255, type, 0, 0, 0, 0, 1]);
  return bytes;
}

/** Two frames of other types, one empty DATA frame and two non-empty DATA frames. */
const frames = [frame(HEADERS, 20), frame(DATA, 5), frame(DATA, 0), frame(4, 0), frame(DATA, 300)];
const stream = Uint8Array.from(frames.flatMap((one) => [...one]));
const [first, empty, second] = [29, 29 + 14, 29 + 14 + 9 + 9];

describe("DATA frames in an HTTP/2 stream", () => {
  it("are found with their start and end offsets", () => {
    assert.deepEqual(new DataFrames().push(stream), [
      { start: first, end: first + 14, isEmpty: false },
      { start: empty, end: empty + 9, isEmpty: true },
      { start: second, end: stream.length, isEmpty: false },
    ]);
  });

  it("are found wherever the stream is split", () => {
    for (let cut = 0; cut <= stream.length; cut++) {
      const reader = new DataFrames();
      const found = [...reader.push(stream.subarray(0, cut)), ...reader.push(stream.subarray(cut))];
      assert.equal(found.length, 3, `divided at ${cut}`);
    }
  });

  it("are found when the stream arrives byte by byte", () => {
    const reader = new DataFrames();
    const counts = [...stream].map((byte) => reader.push(Uint8Array.of(byte)).length);
    assert.deepEqual(
      counts.flatMap((count, at) => (count === 0 ? [] : [at])),
      [first + 8, empty + 8, second + 8],
    );
  });
});
