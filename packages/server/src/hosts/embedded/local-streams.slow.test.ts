/** Tests `stream`, `emit` and their relatives on the test engine and the embedded engine. */

import assert from "node:assert/strict";
import { createReadStream } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { StreamItems, type StreamEvent } from "@holdfast/protocol";
import { event, handler, object, service, type Context } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { writeBackupFile } from "../../admin/operations/backup/backup-location.ts";
import { restoreBackup } from "../../admin/operations/backup/directory-backup.ts";
import { WRITER_CANCELS_PER_TICK, cancelStreamWriters } from "../../runtime/engine/cancel-stream-writers.ts";
import { FULL_STREAM_GRANT } from "../../runtime/engine/stream-tokens.ts";
import { Holdfast } from "./holdfast.ts";
import { createTestEngine } from "./test-engine.ts";
import { leftovers, formatEvents } from "./testing/stream-harness.ts";

const note = event<{ topic: string; text: string }>("note", { key: ({ topic }) => topic });
const clock = service("clock", {
  tick: async (ctx) => {
    for (const count of [1, 2]) {
      ctx.stream("out").write(count);
      await ctx.sleep("1h");
    }
  },
  wait: async (ctx, topic: string) => (await ctx.waitFor(note, topic)).text,
  batch: handler({ on: note, batch: { size: 2, within: "1h" } }, async (ctx: Context, notes) =>
    notes.map(({ text }) => text),
  ),
});
const notebook = object("notebook", {
  add: handler({ on: note }, async (ctx, { text }) => {
    ctx.state.list<string>("notes").append(text);
    ctx.stream("notes").write(await ctx.state.list<string>("notes").read());
  }),
});

async function take(events: AsyncIterator<StreamEvent>, count: number): Promise<unknown[]> {
  const taken: StreamEvent[] = [];
  while (taken.length < count) taken.push((await events.next()).value as StreamEvent);
  return formatEvents(taken);
}

describe("readers of the test engine", () => {
  it("follows restarts, and withdraws the items of the interrupted step", async () => {
    let executions = 0;
    const answer = service("answer", {
      write: (ctx) =>
        ctx.run("write", async (step) => {
          step.stream("out").write(`execution ${++executions}`);
          if (executions === 1) await new Promise(() => {});
        }),
    });
    await using first = await createTestEngine({ services: [answer], log: () => {} });
    const { invocationId } = await first.send(answer.write);
    const items = new StreamItems();
    const reading = (async () => {
      for await (const each of first.stream("out", { invocationId })) items.apply(each);
    })();
    await until(() => items.values.length === 1, "the first item");
    await using second = await first.restart();
    await second.advance("1m");
    await reading;
    assert.deepEqual(items.values, ["execution 2"]);
  });

  it("expires tokens on the virtual clock, and asks for a new one", async () => {
    await using engine = await createTestEngine({ services: [clock] });
    const [token] = await Promise.all([1, 2].map(() => engine.streamToken("out")));
    const fixed = engine.stream("out", { token });
    const renewed = engine.stream("out", { token: () => engine.streamToken("out") });
    await engine.send(clock.tick);
    for (const events of [fixed, renewed]) assert.deepEqual(await take(events, 1), [1]);
    await engine.advance("2h");
    await assert.rejects(fixed.next(), { code: "stream-token-invalid" });
    assert.deepEqual(await take(renewed, 2), [2, "<succeeded>"]);
  });

  it("throws when the signal is aborted or the engine closes", async () => {
    const engine = await createTestEngine({ services: [clock] });
    const stop = new AbortController();
    const aborted = assert.rejects(engine.stream("out", { signal: stop.signal }).next(), /enough/);
    const closed = assert.rejects(engine.stream("out").next(), { code: "shutting-down" });
    await engine.settle();
    stop.abort(new Error("enough"));
    await aborted;
    await engine.close();
    await closed;
  });

  it("cancels many writers in slices", async (t) => {
    await using engine = await createTestEngine({ services: [clock], log: () => {} });
    const count = 2 * WRITER_CANCELS_PER_TICK + 1;
    await Promise.all(Array.from({ length: count }, () => engine.send(clock.tick)));
    await engine.settle();
    const { mock } = t.mock.method(engine.engine, "propose");
    const cancelling = cancelStreamWriters(engine.engine, { name: "out" }, FULL_STREAM_GRANT, undefined);
    assert.equal(mock.callCount(), WRITER_CANCELS_PER_TICK);
    assert.equal(await cancelling, count);
    await engine.settle();
    assert.equal(await engine.cancelStream("out"), 0);
  });
});

it("sends the payload as it was at the time of the call", async () => {
  await using engine = await createTestEngine({ services: [clock] });
  const waiter = await engine.send(clock.wait, "a");
  const payload = { topic: "a", text: "sent" };
  const sending = engine.emit(note, payload);
  payload.text = "modified";
  await sending;
  assert.equal(await waiter.attach(), "sent");
});

it("restores streams, tokens, lists, event IDs, open batches and waiters from a backup", async () => {
  const { path } = new TemporaryDirectory();
  const services = [clock, notebook];
  const first = { topic: "a", text: "first" };
  await using original = await Holdfast.open({ dir: join(path, "original"), services });
  const { invocationId } = await original.send(clock.wait, "b");
  await original.emit(note, first, { id: "1" });
  const { value: seen } = await original.stream("notes").next();
  const token = await original.streamToken("notes");
  await until(
    () => leftovers(original).some((key) => key.includes("waiter")),
    () => leftovers(original).join(),
  );
  {
    await using backup = await original.backup();
    await writeBackupFile(join(path, "backup.tar"), backup);
  }

  await restoreBackup(createReadStream(join(path, "backup.tar")), join(path, "restored"));
  await using restored = await Holdfast.open({ dir: join(path, "restored"), services });
  const results = await restored.emitAll([
    { event: note, payload: first, id: "1" },
    { event: note, payload: { topic: "a", text: "second" } },
  ]);
  assert.deepEqual(
    results.map(({ status }) => status),
    ["PreviouslyAccepted", "Accepted"],
  );
  const events = restored.stream("notes", { token, after: seen?.id });
  assert.deepEqual(await take(events, 2), ["<succeeded>", ["first", "second"]]);
  const [batch] = await Array.fromAsync(restored.list({ service: "clock", handler: "batch" }));
  assert.deepEqual(await restored.handle(batch?.id ?? "").attach(), ["first", "second"]);
  await restored.emit(note, { topic: "b", text: "third" });
  assert.equal(await restored.handle(invocationId).attach(), "third");
});
