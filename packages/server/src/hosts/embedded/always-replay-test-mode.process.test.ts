/** Runs in its own process, because the engine patches the clock and random functions while it is open. */
import assert from "node:assert/strict";
import nodeCrypto, { randomUUID } from "node:crypto";
import fs, { mkdirSync, writeFileSync } from "node:fs";
import { hrtime } from "node:process";
import { it } from "node:test";
import { pathToFileURL } from "node:url";

import { handler, service, TerminalError, type Context } from "@holdfast/sdk";
import { TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { createTestEngine } from "./test-engine.ts";

async function outcome(go, input?: unknown) {
  const shop = service("shop", { go });
  await using engine = await createTestEngine({
    services: [shop],
    replay: "always",
    log: () => void Date.now(),
  });
  return await engine.call(shop.go, input);
}

it("replays after every step, sleep and call, and executes each step once", async () => {
  const executed: string[] = [];
  let begun = 0;
  const slow = Promise.withResolvers<void>();
  const mail = service("mail", { send: async () => "sent" });
  const shop = service("shop", {
    go: async (ctx: Context) => {
      begun += 1;
      const step = (name: string, work = (): unknown => Date.now() + Math.random()) =>
        ctx.run(name, () => (executed.push(name), work()), {
          undo: () => void executed.push(`undo ${name}`),
        });
      const beside = step("slow", () => slow.promise);
      await step("a");
      await step("b", slow.resolve);
      await beside;
      await ctx.sleep("1s");
      throw new TerminalError(await ctx.call(mail.send));
    },
  });
  await using engine = await createTestEngine({ services: [shop, mail], replay: "always" });
  const handle = await engine.send(shop.go);
  await engine.advance("1s");
  await assert.rejects(handle.attach(), /sent/);
  assert.deepEqual(executed, ["slow", "a", "b", "undo b", "undo a", "undo slow"]);
  assert.ok(begun >= 8, `${begun} attempts`);
});

it("reports a read of the clock or of randomness, with its line number", async () => {
  const reads = {
    "the clock outside of a step: Date.now()": () => Date.now(),
    "the clock outside of a step: new Date()": () => new Date(),
    "the clock outside of a step: performance.now()": () => performance.now(),
    "the clock outside of a step: Date()": () => Date(),
    "the clock outside of a step: process.hrtime()": () => process.hrtime(),
    "the clock outside of a step: process.hrtime.bigint()": () => process.hrtime.bigint(),
    "a random value outside of a step: Math.random()": () => Math.random(),
    "a random value outside of a step: crypto.randomUUID()": () => crypto.randomUUID(),
    "a random value outside of a step: randomUUID()": () => randomUUID(),
  };
  const captured = randomUUID;
  const indirectReads = {
    "the clock outside of a step: process.hrtime()": () => hrtime(),
    "a random value outside of a step: randomUUID()": () => captured(),
    "a random value outside of a step: randomBytes()": () => nodeCrypto.randomBytes(1),
  };
  const originals = () => [Date, Date.now, performance.now, Math.random, crypto.randomUUID, randomUUID];
  const before = originals();
  for (const [words, read] of [reads, indirectReads].flatMap(Object.entries)) {
    const go = async (ctx: Context) => {
      await ctx.run("first", () => {});
      read();
    };
    await assert.rejects(outcome(go), ({ name, message }: Error) => {
      assert.equal(name, "ReplayError");
      assert.ok(
        message.startsWith(`shop/go reads ${words} at always-replay-test-mode.process.test.ts:`),
        message,
      );
      return true;
    });
  }
  assert.deepEqual(originals(), before);
});

it("allows a function that was copied from its built-in module, unless it makes a replay differ", async () => {
  const [{ randomUUID: newId }, { hrtime: time }] = [nodeCrypto, process];
  assert.equal(await outcome(async (ctx) => (newId(), time(), ctx.run("first", () => 1))), 1);
  await assert.rejects(
    outcome(async (ctx) => ctx.run(newId(), () => 1)),
    /differs between two replays/,
  );
});

it("does not copy the mock of a built-in module to named imports, where it would outlive its test", async (t) => {
  const original = mkdirSync;
  const { mock } = t.mock.method(fs, "mkdirSync", () => {});
  assert.equal(await outcome(async () => 1), 1);
  mock.restore();
  assert.equal(mkdirSync, original);
});

it("allows schemas, the log and ctx to read the clock and randomness", async () => {
  const at = z.number().default(() => Date.now());
  const input = z.object({ at }).refine(async () => (await Promise.resolve(1)) + Math.random() > 0);
  const go = handler({ input, output: z.object({ at }) }, async (ctx: Context) => {
    ctx.log.info("begun");
    const day = new Date(await ctx.date.now());
    assert.ok(day instanceof Date && day.constructor === Date);
    await ctx.run(ctx.uuid(), () => day);
    return {};
  });
  assert.ok((await outcome(go, {})).at > 0);
});

it("reports the first call that differs, and any package that read the clock", async () => {
  const counts = async (ctx: Context) => {
    await ctx.run("first", () => {});
    await ctx.run(`attempt ${ctx.attempt}`, () => {});
  };
  await assert.rejects(
    outcome(counts),
    /differs between two replays, starting at ctx call 2:\n +recorded: run "attempt 2".*\n +now: +run "attempt 3".*\nThe handler depends on/,
  );

  using directory = new TemporaryDirectory();
  mkdirSync(directory.file("node_modules"));
  const file = directory.file("node_modules/ids.mjs");
  writeFileSync(file, "export const id = () => String(Math.random());");
  const { id } = await import(pathToFileURL(file).href);
  assert.equal(await outcome((ctx: Context) => ctx.run("same", () => 1).finally(id)), 1);
  await assert.rejects(
    outcome((ctx: Context) => ctx.run(id(), () => {})),
    /\nIt reads a random value outside of a step: Math\.random\(\) in a package at always-replay-test-mode\.process\.test\.ts:\d+\./,
  );
});

it("throws from settle if the test awaits no result, and rejects other values of the option", async () => {
  const shop = service("shop", { go: async () => Date.now() });
  const engine = await createTestEngine({ services: [shop], replay: "always" });
  await engine.send(shop.go);
  await assert.rejects(engine.settle(), /reads the clock/);
  await engine.close();
  await assert.rejects(
    createTestEngine({ services: [shop], replay: true as never }),
    /replay must be "always"/,
  );
});
