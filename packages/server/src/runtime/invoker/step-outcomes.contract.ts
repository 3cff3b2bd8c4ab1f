/** The part of the session contract that covers what is known about a step after an interruption. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { describe } from "node:test";
import { setTimeout as delay } from "node:timers/promises";

import {
  encodeValue,
  FIRST_AWAKEABLE_INDEX,
  MessageType,
  stepOutcomeOfFailure,
  stepStartNoteKey,
} from "@holdfast/protocol";
import { handler, service, TerminalError, type Context, type RunOptions } from "@holdfast/sdk";
import { requireContextSession } from "@holdfast/sdk/internals";
import { Gate, until } from "@holdfast/testkit";

import type { CheckSession, Open, SessionWorld } from "./testing/session-harness.ts";

function outcomesOf(world: SessionWorld, id: string): string[] {
  return world
    .journal(id)
    .flatMap((entry) =>
      entry.type === MessageType.RunCompletion && entry.result.kind === "failure"
        ? [stepOutcomeOfFailure(entry.result.failure)]
        : [],
    );
}

function decline(): never {
  throw new TerminalError("declined");
}

export function checkOutcomes(check: CheckSession): void {
  describe("step outcomes:", () => {
    checkInterruptions(check);
    checkStepOptions(check);
    checkOutsideWaits(check);
    checkUndoStack(check);
  });
}

function checkInterruptions(check: CheckSession): void {
  const interruptions: Record<string, (world: SessionWorld, id: string) => Promise<unknown>> = {
    "a crash": (world) => world.crash(),
    "a pause": async (world, id) => {
      await world.request({ kind: "pause", id });
      await world.request({ kind: "resume", id, deployment: undefined });
    },
  };
  for (const [what, interrupt] of Object.entries(interruptions)) {
    const interrupted = async (open: Open, options: RunOptions<unknown>) => {
      const gate = new Gate();
      const undone: string[] = [];
      const go = async (ctx: Context): Promise<void> => {
        const first = await ctx
          .run("charge", ({ signal }) => (gate.arrivals === 0 ? gate.pass(signal) : decline()), {
            ...options,
            undo: () => undone.push("charge"),
          })
          .catch((error: unknown) => error);
        await ctx.sleep("1ms");
        await ctx.run("ship", decline, { undo: () => undone.push("ship") }).catch(() => undefined);
        throw first;
      };
      const flow = service("flow", { undoIfUnknown: true }, { go });
      const world = await open([flow]);
      const { invocationId } = await world.client.send(flow.go);
      await until(() => gate.arrivals === 1, "the step");
      await interrupt(world, invocationId);
      await until(() => world.status(invocationId) === "completed", "the failure");
      assert.deepEqual(outcomesOf(world, invocationId), ["unknown", "no-effect"]);
      assert.deepEqual(undone, ["charge"]);
      return world.client.handle(invocationId).attach();
    };
    check(`a step that is rejected after ${what} is unknown, and a later one is not`, (open) =>
      assert.rejects(interrupted(open, {}), /declined/),
    );
    check(`an atMostOnce step is not executed again after ${what}`, (open) =>
      assert.rejects(interrupted(open, { atMostOnce: true }), /atMostOnce: it was interrupted/),
    );
  }

  check("reading an omitted result repeats no step, and an older SDK cannot replay it", async (open) => {
    const executions: string[] = [];
    const hasRead = Promise.withResolvers<void>();
    let hasOmittedResults: true | undefined;
    const go = async (ctx: Context): Promise<unknown> => {
      ({ hasOmittedResults } = requireContextSession(ctx, "the test").start);
      const response: unknown = await ctx.run("post", () => (executions.push("post"), new Response()));
      const slow = ctx.run("slow", () => (executions.push("slow"), hasRead.promise));
      try {
        return [(response as Response).status, await slow];
      } catch {
        hasRead.resolve();
        return "caught";
      }
    };
    const flow = service("flow", { go });
    const world = await open([flow]);
    const { invocationId: id } = await world.client.send(flow.go);
    await until(() => world.status(id) === "paused", "the pause");
    hasRead.resolve();
    const result = { kind: "value", value: encodeValue({ status: 200 }) } as const;
    await world.request({ kind: "complete-step", id, completionId: 1, result, staysPaused: false });
    assert.deepEqual(await world.client.handle(id).attach(), [200, undefined]);
    assert.deepEqual([executions, hasOmittedResults], [["post", "slow"], true]);
  });

  check("resuming repeats a step whose omitted result was read, and a kill aborts it", async (open) => {
    let [isFixed, executions] = [false, 0];
    let signal: AbortSignal | undefined;
    const flow = service("flow", {
      go: async (ctx: Context, hangs: boolean): Promise<unknown> => {
        const response: unknown = await ctx.run("get", async (step) => {
          executions += 1;
          if (isFixed && hangs) await once((signal = step.signal), "abort");
          return isFixed ? { status: 200 } : new Response();
        });
        const status = await ctx.run("save", () => (response as Response).status);
        await ctx.run("notify", () => {});
        return status;
      },
    });
    const world = await open([flow]);
    const { invocationId: id } = await world.client.send(flow.go, false);
    const { invocationId: hanging } = await world.client.send(flow.go, true);
    await until(() => world.status(id) === "paused" && world.status(hanging) === "paused", "the pauses");
    isFixed = true;
    for (const each of [id, hanging])
      await world.request({ kind: "resume", id: each, deployment: undefined });
    assert.equal(await world.client.handle(id).attach(), 200);
    await until(() => signal, "the repetition");
    await world.request({ kind: "kill", id: hanging });
    await until(() => signal?.aborted, "the abort");
    assert.equal(executions, 4);
  });

  check("a step whose command was lost in a crash is unknown", async (open) => {
    let executions = 0;
    const flow = service("flow", {
      go: (ctx) => {
        if (ctx.attempt === 1) world.log.isHeld = true;
        return ctx.run("charge", () => (++executions === 1 ? "charged" : decline()));
      },
    });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => executions === 1, "the step");
    await world.crash();
    await until(() => world.status(invocationId) === "completed", "the failure");
    assert.deepEqual(outcomesOf(world, invocationId), ["unknown"]);
  });
}

function checkOutsideWaits(check: CheckSession): void {
  for (const cancellation of ["strict", "once"] as const) {
    for (const wait of ["a timer", "a timer and an awakeable", "a wait in the replay only"]) {
      const usesAwakeable = wait === "a timer and an awakeable";
      check(
        `a crash loses no undo of a step after ${wait}, with ${cancellation} cancellation`,
        async (open) => {
          const reserved = new Set<string>();
          let hasCrashed = false;
          const go = async (ctx: Context): Promise<void> => {
            // After the crash, only the cancellation ends this wait.
            if (hasCrashed && !ctx.cancelSignal.aborted) await once(ctx.cancelSignal, "abort");
            ctx.cancelSignal.throwIfAborted();
            if (wait !== "a wait in the replay only") await delay(1);
            if (usesAwakeable) await ctx.awakeable().promise;
            world.log.isHeld = !hasCrashed;
            await ctx.run("reserve", () => void reserved.add("seat"), {
              undo: () => reserved.delete("seat"),
            });
          };
          const flow = service("flow", { cancellation }, { go });
          const world = await open([flow]);
          const { invocationId } = await world.client.send(flow.go);
          if (usesAwakeable) await world.signal(invocationId, FIRST_AWAKEABLE_INDEX, "go");
          await until(
            () => world.journal(invocationId).some(({ type }) => type === MessageType.Run),
            "the start of the step",
          );
          hasCrashed = true;
          await world.crash();
          await world.client.handle(invocationId).cancel();
          await until(() => world.status(invocationId) === "completed", "the cancellation");
          assert.deepEqual([...reserved], []);
        },
      );
    }
  }

  check("a step with an undo runs concurrently with an earlier step", async (open) => {
    const created = Promise.withResolvers<string>();
    const flow = service("flow", {
      go: (ctx) =>
        Promise.all([
          ctx.run("wait", () => created.promise),
          ctx.run("create", () => created.resolve("ready"), { undo() {} }),
        ]),
    });
    assert.equal((await (await open([flow])).client.call(flow.go))[0], "ready");
  });

  check("only steps with an undo record their start", async (open) => {
    const undone: string[] = [];
    const go = async (ctx: Context): Promise<void> => {
      const run = (name: string) => ctx.run(name, () => name, { undo: () => undone.push(name) });
      await run("first");
      await delay(1);
      await run("after a timer");
      await run("next");
      await delay(1);
      await ctx.run("no undo", () => 1);
      await run("last");
      decline();
    };
    const flow = service("flow", { go });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await assert.rejects(world.client.handle(invocationId).attach(), /declined/);
    assert.deepEqual(undone, ["last", "next", "after a timer", "first"]);
    assert.deepEqual(
      world.journal(invocationId).flatMap((entry) => ("note" in entry ? [entry.note?.subject] : [])),
      [1, 2, 3, 5].map(stepStartNoteKey),
    );
  });
}

function checkStepOptions(check: CheckSession): void {
  check("an atMostOnce step runs only after its start is durable", async (open) => {
    const attempts: number[] = [];
    const flow = service("flow", {
      go: (ctx) => {
        if (ctx.attempt === 1) world.log.isHeld = true;
        return ctx.run("publish", () => attempts.push(ctx.attempt), { atMostOnce: true });
      },
    });
    const world = await open([flow]);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => world.row(invocationId).journalLength === 3, "the start of the step");
    await world.crash();
    assert.equal(await world.client.handle(invocationId).attach(), 1);
    assert.notEqual(attempts[0], 1);
  });

  check("an atMostOnce step is not executed again after an error", async (open) => {
    let executions = 0;
    const publish = (): never => {
      executions += 1;
      throw new Error("connection reset");
    };
    const flow = service("flow", {
      go: (ctx) => ctx.run("publish", publish, { atMostOnce: true }).catch(({ code }: TerminalError) => code),
    });
    const world = await open([flow]);
    const sent = await world.client.send(flow.go);
    assert.deepEqual([await sent.attach(), executions], ["step-outcome-unknown", 1]);
    assert.deepEqual(outcomesOf(world, sent.invocationId), ["unknown"]);
  });

  check(
    "a step's result passes through its output schema, and a rejection pauses the invocation",
    async (open) => {
      const validate = (value: unknown) =>
        typeof value === "string" ? { value: value.trim() } : { issues: [{ message: "expected a string" }] };
      const output = { "~standard": { validate } };
      const flow = service("flow", {
        go: handler({}, (ctx, value: unknown) => ctx.run("read", () => value, { output })),
      });
      const world = await open([flow]);
      assert.equal(await world.client.call(flow.go, " a "), "a");
      const { invocationId } = await world.client.send(flow.go, 7);
      await until(() => world.status(invocationId) === "paused", "the pause");
      assert.match(
        world.reason(invocationId),
        /step "read" does not match its output schema: .*expected a string/,
      );
    },
  );
}

function checkUndoStack(check: CheckSession): void {
  check("a cancellation undoes the calls and late results that follow a discard", async (open) => {
    const gate = new Gate();
    const undone: unknown[] = [];
    const rooms = service("rooms", {
      book: async (_ctx, room: string) => room,
      release: (ctx, room: string) => ctx.run("release", () => undone.push(room)),
    });
    const go = async (ctx: Context): Promise<void> => {
      await ctx.run("deposit", () => {}, { undo: () => undone.push("deposit") });
      ctx.discardUndos();
      await ctx.call(rooms.book, "suite", { undo: (room, call) => call(rooms.release, room) });
      await ctx.run("car", ({ signal }) => gate.pass(signal).catch(() => "van"), {
        undo: (car) => undone.push(car),
      });
    };
    const flow = service("flow", { cancellation: "strict" }, { go });
    const world = await open([flow, rooms]);
    const { invocationId } = await world.client.send(flow.go);
    await until(() => gate.arrivals === 1, "the step");
    await world.request({ kind: "cancel", id: invocationId });
    await until(() => world.status(invocationId) === "completed", "the failure");
    assert.deepEqual(undone, ["van", "suite"]);
  });
}
