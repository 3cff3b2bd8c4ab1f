import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { createTestEngine } from "./test-engine.ts";

/** Runs a step that is rejected after `timeouts` executions have timed out. Returns the results that its undo received. */
async function undoResults(timeouts: number, retry?: { attempts: number }): Promise<unknown[]> {
  const undone: unknown[] = [];
  let executions = 0;
  const reserve = ({ signal }) =>
    ++executions > timeouts
      ? Promise.reject(new TerminalError("sold out"))
      : new Promise((resolve) => signal.addEventListener("abort", resolve));
  const seats = service("seats", {
    book: async (ctx) =>
      ctx.run("reserve", reserve, {
        timeout: "10s",
        ...(retry && { retry }),
        undo: (seat) => void undone.push(seat),
      }),
  });
  await using engine = await createTestEngine({ services: [seats], log: () => {} });
  const booking = await engine.send(seats.book);
  await engine.advance("5m");
  await assert.rejects(booking.attach(), /sold out/);
  assert.equal(executions, timeouts + 1);
  return undone;
}

test("a step that times out and is then rejected is undone, with or without its own retry policy", async () => {
  assert.deepEqual(await undoResults(1, { attempts: 3 }), [undefined]);
  assert.deepEqual(await undoResults(1), [undefined]);
});

test("a step that is rejected in its first execution is not undone", async () => {
  assert.deepEqual(await undoResults(0), []);
});
