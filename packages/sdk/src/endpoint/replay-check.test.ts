import assert from "node:assert/strict";
import { it } from "node:test";

import {
  finalVerdict,
  encodeValue,
  runInProcessReplayCheck,
  MessageType,
  UNDO_PREFIX,
} from "@holdfast/protocol";

import { TerminalError } from "../errors.ts";
import { object, service } from "../services/service.ts";
import { CANCEL } from "../testing/messages.ts";
import { inProcessEndpoint } from "./in-process.ts";

const never = () => assert.fail("a step was executed");
const run = (ctx, name: string) => ctx.run(name, never);
const step = (completionId: number, name: string, value?: unknown) => [
  { type: MessageType.Run, completionId, name },
  { type: MessageType.RunCompletion, completionId, result: { kind: "value", value: encodeValue(value) } },
];
/** The journal of an invocation that has completed steps `a` and `b`. */
const DONE = [...step(1, "a", { id: 1 }), ...step(2, "b")];

/** Timers that shorten the replay check's waits while preserving their order. */
const timers = {
  set(ms: number, callback: () => void) {
    const timer = setTimeout(callback, ms > 1_000 && isHanging ? 10 : ms);
    return () => clearTimeout(timer);
  },
};
let isHanging = false;

function verdict(go, entries: readonly object[] = DONE, more = {}, sdk = {}) {
  const journal = [{ type: MessageType.Input, headers: [], value: encodeValue(1) }, ...entries];
  const start = {
    type: MessageType.Start,
    invocationId: `inv_1${"0".repeat(33)}`,
    knownEntries: journal.length,
    state: [],
    partialState: true,
    key: "",
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    service: "s",
    handler: "go",
    attempt: 2,
    stepFailures: [],
    recordedOn: "",
    deployment: "",
    takesSchemaNotes: true,
    ...more,
  };
  const endpoint = inProcessEndpoint(
    [(more.key ? object : service)("s", { go })],
    { log: never },
    { timers, replayGraceMs: 1 },
  );
  return runInProcessReplayCheck({ ...endpoint, ...sdk } as never, start as never, journal as never);
}

it("a replay check executes neither an in-flight step nor a new one, and logs nothing", async () => {
  let executed = 0;
  const go = async (ctx) => {
    await ctx.run("a", never);
    ctx.log.info("here");
    await Promise.all([ctx.run("b", () => (executed += 1)), ctx.run("c", () => (executed += 1))]);
  };
  assert.equal((await verdict(go, DONE.slice(0, 3))).kind, "goes-on");
  assert.equal(executed, 0);
});

it("a replay check follows a journal with fetched reads", async () => {
  const read = (key: string) => ({
    type: MessageType.GetEagerState,
    key,
    value: encodeValue(key),
    isFetched: true,
  });
  const go = (last: string) => async (ctx) => {
    await run(ctx, await ctx.state.get("a"));
    await ctx.state.get("x");
    await ctx.state.get("y");
    await run(ctx, last);
  };
  const journal = [read("a"), ...step(1, "a"), read("x"), read("y"), ...step(2, "b")];
  assert.equal((await verdict(go("b"), journal, { key: "k" })).kind, "goes-on");
  assert.equal((await verdict(go("c"), journal, { key: "k" })).kind, "stops");
  const olderSdk = await verdict(go("b"), journal, { key: "k" }, { fetchesState: undefined });
  assert.partialDeepStrictEqual(olderSdk, { kind: "stops", cause: "sdk" });
});

it("suggests a fix that restores compatibility for each kind of change", async () => {
  const cases = {
    inserted: [
      async (ctx) => void [await run(ctx, "a"), await run(ctx, "x"), await ctx.run("b", never)],
      'if (ctx.since("x")) { … }',
      async (ctx) => void [await run(ctx, "a"), ctx.since("x") && (await run(ctx, "x")), await run(ctx, "b")],
    ],
    removed: [
      async (ctx) => void [await run(ctx, "b")],
      'if (!ctx.since("no-a")) { … }',
      async (ctx) => void [!ctx.since("no-a") && (await run(ctx, "a")), await run(ctx, "b")],
    ],
    moved: [
      async (ctx) => void [await run(ctx, "b"), await ctx.run("a", never)],
      'if (ctx.since("b-first")) { new } else { old }',
      async (ctx) => {
        for (const name of ctx.since("b-first") ? ["b", "a"] : ["a", "b"]) await run(ctx, name);
      },
    ],
    replaced: [
      async (ctx) => void [await run(ctx, "a"), await run(ctx, "x")],
      'ctx.run(ctx.since("x") ? "x" : "b", …)',
      async (ctx) => void [await run(ctx, "a"), await run(ctx, ctx.since("x") ? "x" : "b")],
    ],
  };
  for (const [change, [changed, edit, saved]] of Object.entries(cases)) {
    const found = await verdict(changed);
    // A replay ends at the first difference, so it cannot see whether the recorded step follows.
    const cause = { inserted: "replaced", moved: "removed" }[change] ?? change;
    assert.deepEqual([found.kind, found.cause], ["stops", cause]);
    assert.ok(found.edit.includes(edit), found.edit);
    assert.equal((await verdict(saved)).kind, "goes-on", cause);
  }
});

it("reports a renamed signal, not the step that followed it", async () => {
  const signal = { type: MessageType.Signal, signalName: "document", result: { kind: "void" } };
  const renamed = async (ctx) => [await ctx.signal("uploaded"), await run(ctx, "archive")];
  const { kind, cause, reason } = await verdict(renamed, [signal, ...step(1, "archive")]);
  assert.deepEqual([kind, cause], ["stops", "other-wait"]);
  assert.match(reason, /"document" has arrived, but the new code waits for the signal "uploaded"/);
});

it("suggests a fix that keeps a removed sleep", async () => {
  const journal = [{ type: MessageType.Sleep, completionId: 1, wakeUpAt: 0, name: "window" }];
  const { edit } = await verdict((ctx) => ctx.run("charge", never), journal);
  const [, name] = edit.match(/if \(!ctx\.since\("(.*?)"\)\)/);
  const saved = async (ctx) => [
    !ctx.since(name) && (await ctx.sleep("1h", "window")),
    await run(ctx, "charge"),
  ];
  assert.equal((await verdict(saved, journal)).kind, "goes-on");
});

it("the suggested fix for a new error after a sleep protects a sleeping invocation", async () => {
  const journal = [{ type: MessageType.Sleep, completionId: 1, wakeUpAt: 0 }];
  const guardedBy = (isNew) => async (ctx) => {
    const throws = isNew(ctx);
    await ctx.sleep("1h");
    if (throws) throw new TerminalError("below the minimum");
  };
  const ahead = { lookAhead: { now: 0 } };
  const [old, changed, saved] = await Promise.all(
    [() => false, () => true, (ctx) => ctx.since("minimum")].map((isNew) =>
      verdict(guardedBy(isNew), journal, ahead),
    ),
  );
  assert.match(finalVerdict(changed, old.outlook).edit, /a since guard at the start of the handler/);
  assert.equal(finalVerdict(saved, old.outlook).kind, "goes-on");
});

it("suggests fixes for both a renamed step and a new step", async () => {
  const ofHelper = (ctx) =>
    ["a", "x"].reduce((last, name) => last.then(() => run(ctx, name)), Promise.resolve());
  const withOldWord = async (ctx) => {
    await ctx.run("a", never);
    // It was ctx.run("b", never).
    await ctx.run("x", never);
    await ctx.signal("b");
  };
  for (const go of [ofHelper, withOldWord])
    assert.equal(
      (await verdict(go)).edit,
      'If `x` is the new name of `b`: ctx.run(ctx.since("x") ? "x" : "b", …). If `x` was added: if (ctx.since("x")) { … }',
    );
});

it("does not suggest a ctx.since name that the invocation has already used", async () => {
  const go = async (ctx) => void [ctx.since("x"), await ctx.run("x", never), await ctx.run("a", never)];
  assert.match((await verdict(go)).edit, /: if \(ctx\.since\("x-2"\)\)/);
});

it("detects a new wait before a recorded command, and changed arguments", async () => {
  const waits = await verdict((ctx) => ctx.signal("approved"));
  assert.deepEqual(
    [waits.kind, waits.at, waits.reason],
    ["stops", "`a`", "the new code waits before it reaches `a`"],
  );
  assert.match(waits.edit, /guard the wait: if \(ctx\.since/);
  const guarded = async (ctx) => {
    if (ctx.since("approval")) await ctx.signal("approved");
    for (const name of ["a", "b"]) await ctx.run(name, never);
  };
  assert.equal((await verdict(guarded)).kind, "goes-on");
  const set = [{ type: MessageType.SetState, key: "plan", value: encodeValue("free") }];
  const other = await verdict(async (ctx) => ctx.state.set("plan", "paid"), set);
  assert.deepEqual([other.cause, other.detail], ["other-arguments", 'value: recorded "free", now "paid"']);
  const [, name] = other.edit.match(/ctx\.since\("(.*)"\)/);
  const saved = async (ctx) => ctx.state.set("plan", ctx.since(name) ? "paid" : "free");
  assert.equal((await verdict(saved, set)).kind, "goes-on");
});

it("detects code that needs a field missing from a recorded result, and reports a deliberate retry as unknown", async () => {
  const first = DONE.slice(0, 2);
  const lacks = await verdict(async (ctx) => (await ctx.run("a", never)).owner.name, first);
  assert.deepEqual([lacks.kind, lacks.reason], ["stops", "the new code throws TypeError"]);
  assert.match(lacks.place, /^replay-check\.test\.ts:\d+$/);
  const retries = async (ctx) => {
    await ctx.run("a", never);
    throw new Error("not yet");
  };
  assert.equal((await verdict(retries, first)).kind, "cannot-tell");
  assert.equal((await verdict(retries)).kind, "stops");
});

it("detects a renamed signal and a shifted awakeable, although they are not commands", async () => {
  const awaited = (signals: number[], namedSignals: unknown[]) => ({
    awaitedBefore: { completions: [], signals: [1, ...signals], namedSignals },
  });
  const paid = awaited([], [["paid", 0]]);
  assert.equal((await verdict((ctx) => ctx.signal("paid"), [], paid)).kind, "goes-on");
  assert.equal((await verdict((ctx) => ctx.signal("settled"), [], paid)).cause, "other-wait");
  const second = (ctx) => [ctx.awakeable(), ctx.awakeable()][1].promise;
  assert.equal((await verdict(second, [], awaited([17], []))).cause, "other-wait");
});

it("terminates for a handler that hangs, and for one that loops", async () => {
  const loops = await verdict((ctx) => {
    for (;;) ctx.state.clear("x");
  }, []);
  assert.deepEqual([loops.kind, loops.cause], ["cannot-tell", "hangs"]);
  isHanging = true;
  const hangs = await verdict(() => new Promise(() => {}));
  isHanging = false;
  assert.deepEqual([hangs.kind, hangs.cause], ["cannot-tell", "hangs"]);
});

it("reports unknown with an encrypted value and no codec", async () => {
  const found = await verdict((ctx) => ctx.run("a", never), step(1, "a", ["$encrypted", "v1", "k", ""]));
  assert.deepEqual([found.kind, found.cause], ["cannot-tell", "unreadable"]);
});

it("a cancelled invocation is compatible if its code throws after the end of the journal, but not before", async () => {
  const cancelled = [{ type: MessageType.Run, completionId: 1, name: "a", hasNoUndo: true }, CANCEL];
  const wraps = (ctx) => run(ctx, "a").catch(() => Promise.reject(new TypeError("wrapped")));
  assert.equal((await verdict(wraps, cancelled)).kind, "goes-on");
  assert.equal((await verdict(() => Promise.reject(new TypeError("new bug")), cancelled)).kind, "stops");
  assert.equal((await verdict((ctx) => run(ctx, "renamed"), cancelled)).kind, "stops");
});

it("reports an error that the new code no longer catches, rather than the missing command", async () => {
  const failure = { code: 500, message: "the shelf is empty" };
  const caught = [
    { type: MessageType.Run, completionId: 1, name: "take" },
    { type: MessageType.RunCompletion, completionId: 1, result: { kind: "failure", failure } },
    { type: MessageType.Sleep, completionId: 2, wakeUpAt: 1 },
  ];
  const found = await verdict((ctx) => run(ctx, "take"), caught);
  assert.deepEqual(
    [found.kind, found.cause, found.detail],
    ["stops", "throws", "TerminalError: the shelf is empty"],
  );
});

it("a missing await is not blamed on the format of stored data", async () => {
  const found = await verdict(async (ctx) => void ctx.signal("go"), []);
  assert.equal(found.edit, "Follow the advice in the error's message");
  assert.match(found.detail, /add `await`/);
});

it("a TerminalError is compatible if the journal shows that its undo steps have started", async () => {
  const go = async (ctx) => {
    await ctx.run("a", never, { undo: never });
    throw new TerminalError("declined");
  };
  const undoing = [...step(1, "a"), { type: MessageType.Run, completionId: 2, name: `${UNDO_PREFIX}a` }];
  assert.equal((await verdict(go, undoing)).kind, "goes-on");
  assert.equal((await verdict(go, step(1, "a"))).cause, "no-baseline");
});

it("a look-ahead terminates a loop of sends, and reports state that it did not receive", async () => {
  const ahead = { lookAhead: { now: 0 } };
  const sends = async (ctx) => {
    for (;;) await ctx.send({ service: "mail", handler: "send", kind: "plain" }, null);
  };
  assert.equal((await verdict(sends, [], ahead)).kind, "goes-on");
  assert.equal((await verdict((ctx) => ctx.state.get("cart"), [], ahead)).cause, "stored-data");
});

it("reports unknown for a call to an exclusive handler with the invocation's own key", async () => {
  const own = { service: "s", handler: "go", kind: "exclusive" };
  const causeOf = async (go) => (await verdict(go, [], { lookAhead: { now: 0 }, key: "ada" })).cause;
  assert.equal(await causeOf((ctx) => ctx.call(own, "ada", null)), "throws");
  assert.equal(await causeOf((ctx) => ctx.call(own, "bo", null)), undefined);
  assert.equal(await causeOf(async (ctx) => void ctx.send(own, "ada", null)), undefined);
});
