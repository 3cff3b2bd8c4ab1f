import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { ChangeFeedLine } from "@holdfast/protocol";

import { AdminHarness } from "../../testing/admin-harness.ts";

const hang = { service: "Greeter", handler: "hang" } as const;

/** Yields the lines as they arrive. Leaving the loop closes the connection. */
async function* lines(harness: AdminHarness, query = ""): AsyncGenerator<ChangeFeedLine, void, void> {
  const response = await fetch(`${harness.server.url}/changes${query}`);
  assert.equal(response.status, 200);
  assert.equal(response.headers.get("x-accel-buffering"), "no");
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of response.body ?? assert.fail()) {
    text += decoder.decode(chunk as Uint8Array, { stream: true });
    const whole = text.split("\n");
    text = whole.pop() ?? "";
    for (const line of whole) yield JSON.parse(line) as ChangeFeedLine;
  }
}

async function next(stream: AsyncGenerator<ChangeFeedLine, void, void>): Promise<ChangeFeedLine> {
  const { value } = await stream.next();
  return value ?? assert.fail("the stream has ended");
}

describe("GET /changes", () => {
  it("sends a line immediately, and then after each change", async () => {
    const harness = await AdminHarness.start();
    const stream = lines(harness);
    assert.deepEqual(await next(stream), { changes: 0 });
    for (let index = 0; index < 20; index++) await harness.invoke(hang);
    assert.deepEqual(await next(stream), { changes: 1 });
    harness.engine.healthNow = { deploymentsUnreachable: ["dp_1"] };
    assert.deepEqual(await next(stream), { changes: 2 });
    await stream.return();
    await harness.close();
  });

  it("distinguishes changes to one invocation from changes to others", async () => {
    const harness = await AdminHarness.start();
    const id = await harness.invoke(hang);
    const stream = lines(harness, `?invocation=${id}`);
    assert.deepEqual(await next(stream), { changes: 0, invocation: 0 });
    await harness.invoke(hang);
    assert.deepEqual(await next(stream), { changes: 1, invocation: 0 });
    await harness.engine.propose({ kind: "kill", id });
    assert.deepEqual(await next(stream), { changes: 2, invocation: 1 });
    await stream.return();
    assert.equal((await harness.get("/changes?invocation=inv_1nobody")).status, 404);
    await harness.close();
  });

  it("ends when the server closes", async () => {
    const closing = new AbortController();
    const harness = await AdminHarness.start({ closing: closing.signal });
    const stream = lines(harness);
    await next(stream);
    closing.abort();
    assert.equal((await stream.next()).done, true);
    await harness.close();
  });
});
