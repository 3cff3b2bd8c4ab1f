import assert from "node:assert/strict";
import crypto from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as wait } from "node:timers/promises";

import { setTraps } from "./determinism-traps.ts";

const USES: Readonly<Record<string, () => unknown>> = {
  "the time of day": () => Date.now(),
  "a date of now": () => new Date(),
  "a date of now as text": () => Date(),
  "the time since the start": () => performance.now(),
  "the time in nanoseconds": () => process.hrtime.bigint(),
  "the time in seconds and nanoseconds": () => process.hrtime(),
  "a random number": () => Math.random(),
  "random bytes": () => crypto.randomBytes(1),
  "random values": () => crypto.getRandomValues(new Uint8Array(1)),
  "random values of the web": () => globalThis.crypto.getRandomValues(new Uint8Array(1)),
  "a random id of the web": () => globalThis.crypto.randomUUID(),
  "a timer": () => setTimeout(() => {}, 0),
};

describe("while a simulation runs", () => {
  for (const [what, use] of Object.entries(USES)) {
    it(`${what} is unavailable, and is restored afterward`, () => {
      const release = setTraps();
      try {
        assert.throws(use, /was used in a simulation/);
      } finally {
        release();
      }
      assert.doesNotThrow(use);
    });
  }

  it("waiting in real time throws", async () => {
    const release = setTraps();
    try {
      assert.throws(() => wait(0), /was used in a simulation/);
    } finally {
      release();
    }
    await wait(0);
  });

  it("stack traces contain no real paths or line numbers, except for a trap's", () => {
    const release = setTraps();
    let unread;
    try {
      assert.equal(new TypeError("no").stack, "TypeError: no\n    at handler (program.ts:1:1)");
      assert.throws(Date.now, ({ stack }) => stack.includes("determinism-traps.test.ts"));
      unread = new Error("a violation");
    } finally {
      release();
    }
    assert.match(unread.stack, /determinism-traps\.test\.ts/);
  });

  it("a date can be constructed from an explicit time", () => {
    const release = setTraps();
    try {
      const date = new Date(0);
      assert.ok(date instanceof Date);
      assert.equal(date.toISOString(), "1970-01-01T00:00:00.000Z");
    } finally {
      release();
    }
  });
});
