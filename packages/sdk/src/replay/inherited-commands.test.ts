import assert from "node:assert/strict";
import { test } from "node:test";

import { encodeBase64, encodeValue, MessageType, type InheritedCommand } from "@holdfast/protocol";

import { inProcessEndpoint } from "../endpoint/in-process.ts";
import { TerminalError } from "../errors.ts";
import { aesGcmCodec } from "../node/aes-gcm-codec.ts";
import { object } from "../services/service.ts";
import { drive, errorIn, failureIn, valueOf } from "../testing/drive-handler.ts";
import { FakeEngine } from "../testing/fake-engine.ts";
import { INPUT } from "../testing/messages.ts";

function keptStep(name: string, occurrence: number, value: unknown): InheritedCommand {
  return { identity: `run:${name}`, occurrence, value: encodeBase64(encodeValue(value)) };
}

function mustNotRun(): never {
  throw new TerminalError("a kept step was executed");
}

test("occurrences of a kept step include the replayed commands", async () => {
  const journal = [
    INPUT,
    { type: MessageType.Run, completionId: 1, name: "pay" },
    {
      type: MessageType.RunCompletion,
      completionId: 1,
      result: { kind: "value", value: encodeValue("copied") },
    },
  ] as const;
  const { engine } = drive(
    async (ctx) => [
      await ctx.run("pay", mustNotRun),
      await ctx.run("pay", () => "new"),
      await ctx.run("pay", mustNotRun),
      await ctx.run("void", mustNotRun),
    ],
    {
      engine: {
        journal,
        start: { kept: [keptStep("pay", 2, "kept"), { identity: "run:void", occurrence: 0 }] },
      },
    },
  );
  assert.deepEqual(valueOf(await engine.run()), ["copied", "new", "kept", undefined]);
  assert.deepEqual(
    engine.commands.slice(1, -1).map(({ isKept }) => isKept),
    [undefined, undefined, true, true],
  );
});

test("a kept step that is replayed without a result is not executed, and is undone as usual", async () => {
  const undone: unknown[] = [];
  const journal = [INPUT, { type: MessageType.Run, completionId: 1, name: "pay", isKept: true }] as const;
  const kept = [
    keptStep("pay", 0, 7),
    { identity: "run:ship", occurrence: 0, failure: { code: 422, message: "no address" } },
  ];
  const { engine } = drive(
    async (ctx) => {
      await ctx.run("pay", mustNotRun, { undo: (result) => undone.push(result) });
      await ctx.run("ship", mustNotRun, { atMostOnce: true });
    },
    { engine: { journal, start: { kept, lostEntries: 0 } } },
  );
  assert.equal(failureIn(await engine.run()).message, "no address");
  assert.deepEqual(undone, [7]);
});

test("a kept result is encrypted for its new location, and pauses the invocation if it is unreadable", async () => {
  const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a" });
  const origin = { journal: "ff", completionId: 9 };
  const value = encodeBase64(codec.encode("secret", "value", { kind: "step", ...origin }));
  const input = codec.encode("", "input", { kind: "input", service: "tested", handler: "run", key: "" });
  const seen: unknown[] = [];
  const run = (from: typeof origin) =>
    drive(async (ctx) => void seen.push(await ctx.run("pay", mustNotRun)), {
      session: { codec },
      engine: {
        journal: [{ type: MessageType.Input, headers: [], value: input }],
        start: { kept: [{ identity: "run:pay", occurrence: 0, value, origin: from }] },
      },
    }).engine.run();
  assert.equal((await run(origin)).kind, "completed");
  assert.match(errorIn(await run({ ...origin, completionId: 8 })).message, /^step "pay": /);
  assert.deepEqual(seen, ["secret"]);
});

test("a kept write does not change what the handler reads", async () => {
  const account = object("account", {
    run: async (ctx) => {
      ctx.state.set("balance", 1);
      ctx.state.clear("owner");
      const before = [await ctx.state.get("balance"), await ctx.state.get("owner")];
      ctx.state.set("balance", 2);
      return [...before, await ctx.state.get("balance")];
    },
  });
  const engine = new FakeEngine({
    endpoint: inProcessEndpoint([account]),
    service: "account",
    handler: "run",
    key: "ada",
    state: { balance: 50, owner: "Ada" },
    start: { kept: ["write:balance", "write:owner"].map((identity) => ({ identity, occurrence: 0 })) },
  });
  assert.deepEqual(valueOf(await engine.run()), [50, "Ada", 2]);
});
