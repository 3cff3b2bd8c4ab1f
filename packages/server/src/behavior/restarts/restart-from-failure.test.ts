/** Tests restarting failed invocations from the failed step, or with a different result for a step. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { handler, service, TerminalError, workflow, type WorkflowContext } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import type { ActionRequest } from "../../admin/operations/invocations/action-request.ts";
import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const FAILED: ActionRequest = { action: "restart", fromCommand: "failed" };
const NO = new TerminalError("no");

/** A workflow that records its steps. Some of the steps fail until they are fixed. */
class Site {
  readonly done: string[] = [];
  readonly broken = new Set<string>();
  readonly flow;

  constructor(body: (ctx: WorkflowContext, step: Step) => Promise<unknown>) {
    this.flow = workflow("flow", {}, (ctx: WorkflowContext) =>
      body(ctx, (name, options) => ctx.run(name, () => this.#do(name), options)),
    );
  }

  #do(name: string): string {
    this.done.push(name);
    if (this.broken.has(name)) throw new TerminalError(`${name} is broken`);
    return name;
  }

  /** Runs the workflow until it fails, fixes every step, and restarts it. */
  async failAndRunAgain(
    engine: TestEngine,
    rerun,
    keep,
  ): Promise<{ readonly reason: string; readonly again: string[] }> {
    const first = await engine.send(this.flow, "k");
    await assert.rejects(first.attach());
    this.broken.clear();
    this.done.length = 0;
    const { newInvocationId = "", reason = "" } = await first.act("restart", {
      fromCommand: "failed",
      repeatSteps: rerun,
      keep,
    });
    await engine.handle(newInvocationId).attach();
    return { reason, again: this.done };
  }
}

type Step = (name: string, options?: { readonly undo: () => void }) => Promise<string>;

function again(engine: TestEngine, id: string, request: ActionRequest = FAILED) {
  return runCallAction(engine.engine, rowOf(engine, id), request);
}

describe("restarting from the failed step", () => {
  it("names a timeout as the cause", async () => {
    const slow = service("slow", { wait: handler({ timeout: "1h" }, (ctx) => ctx.sleep("1d")) });
    await using engine = await createTestEngine({ services: [slow] });
    const first = await engine.send(slow.wait);
    await engine.advance("2h");
    await assert.rejects(first.attach());
    const { reason } = await first.act("restart", { fromCommand: "failed" });
    assert.match(reason, /^the invocation timed out and resumes/);
  });

  const cases: ReadonlyArray<{
    readonly name: string;
    readonly broken: readonly string[];
    readonly body: (ctx: WorkflowContext, step: Step) => Promise<unknown>;
    readonly again: readonly string[];
    readonly reason: RegExp;
    readonly rerun?: readonly string[];
  }> = [
    {
      name: "keeps what succeeded before",
      broken: ["migrate"],
      body: async (_ctx, step) => [await step("build"), await step("migrate"), await step("switch")],
      again: ["migrate", "switch"],
      reason: /^step `migrate` failed$/,
    },
    {
      name: "keeps a failure that the handler had caught",
      broken: ["fast", "last"],
      body: async (_ctx, step) => {
        await step("fast").catch(() => step("slow"));
        return step("last");
      },
      again: ["last"],
      reason: /^step `last` failed$/,
    },
    {
      name: "repeats all failures in a row: none of them is worth keeping",
      broken: ["one", "other"],
      body: async (_ctx, step) => {
        await step("before");
        return step("one").catch(() => step("other"));
      },
      again: ["one"],
      reason: /^step `one` and 1 more failed$/,
    },
    {
      name: "begins before what was undone",
      keep: ["note"],
      broken: ["charge"],
      body: async (_ctx, step) => {
        await step("look");
        await step("reserve", { undo: () => {} });
        await step("note");
        return step("charge");
      },
      again: ["reserve", "charge"],
      reason: /^step `charge` failed, and step `reserve` was undone$/,
    },
    {
      name: "does again what the handler has undone by hand, on request",
      rerun: ["reserve", "undo reserve"],
      broken: ["charge"],
      body: async (_ctx, step) => {
        await step("reserve");
        try {
          return await step("charge");
        } catch (error) {
          await step("undo reserve");
          throw error;
        }
      },
      again: ["reserve", "charge"],
      reason: /^step `charge` failed$/,
    },
    {
      name: "keeps a state that only others read",
      broken: ["charge"],
      body: async (ctx, step) => {
        await step("reserve");
        return step("charge").catch((error: unknown) => {
          ctx.state.set("status", "failed");
          throw new TerminalError("no order", { cause: error });
        });
      },
      again: ["charge"],
      reason: /^step `charge` failed$/,
    },
    {
      name: "writes state again that the handler took back",
      broken: ["charge"],
      body: async (ctx, step) => {
        ctx.state.set("reservation", await step("reserve"));
        return step("charge").catch((error: unknown) => {
          ctx.state.clear("reservation");
          throw error;
        });
      },
      again: ["charge"],
      reason: /^step `charge` failed, and state `reservation` was overwritten after the failure$/,
    },
    {
      name: "keeps a wait that lost a race",
      broken: ["last"],
      body: async (ctx, step) => {
        await Promise.race([step("fast"), ctx.sleep("1d")]);
        return step("last");
      },
      again: ["last"],
      reason: /^step `last` failed$/,
    },
  ];
  for (const { name, broken, body, again: expected, reason, keep, rerun } of cases) {
    it(name, async () => {
      const site = new Site(body);
      for (const step of broken) site.broken.add(step);
      await using engine = await createTestEngine({ services: [site.flow] });
      const result = await site.failAndRunAgain(engine, rerun, keep);
      assert.deepEqual(result.again, expected);
      assert.match(result.reason, reason);
    });
  }

  it("repeats only the final repeatable steps if the handler itself threw, and rejects an invocation that did not fail", async () => {
    let isOpen = false;
    const steps: string[] = [];
    const shop = service("shop", {
      order: async (ctx) => {
        await ctx.run("quote", () => void steps.push("quote"), { repeatable: true });
        await ctx.run("insert", () => void steps.push("insert"));
        await ctx.run("look", () => void steps.push("look"), { repeatable: true });
        if (!isOpen) throw NO;
      },
    });
    await using engine = await createTestEngine({ services: [shop] });
    const first = await engine.send(shop.order);
    await assert.rejects(first.attach());
    isOpen = true;
    const { newInvocationId = "", reason = "" } = await again(engine, first.invocationId);
    await engine.handle(newInvocationId).attach();
    assert.deepEqual(steps, ["quote", "insert", "look", "look"]);
    assert.match(reason, /^the error came from the handler rather than a step$/);
    await assert.rejects(again(engine, newInvocationId), {
      code: "restart-point-invalid",
      message: /did not fail/,
    });
  });

  it("repeats the step that a cancel interrupted, even if the handler only slept afterward", async () => {
    const steps: string[] = [];
    const gate = new Gate();
    const shop = service("shop", {
      order: async (ctx) => {
        try {
          await ctx.run("pack", ({ signal }) => {
            steps.push("pack");
            return gate.pass(signal);
          });
        } catch (error) {
          await ctx.sleep("1h");
          throw error;
        }
      },
    });
    await using engine = await createTestEngine({ services: [shop] });
    const first = await engine.send(shop.order);
    const recorded = () => engine.engine.tables.invocations.get(first.invocationId)?.commandCount;
    await until(() => gate.arrivals === 1 && recorded() === 2);
    await engine.engine.propose({ kind: "cancel", id: first.invocationId });
    await until(() => recorded() === 3);
    await engine.advance("1h");
    await assert.rejects(first.attach());
    gate.open();
    const { newInvocationId = "" } = await again(engine, first.invocationId);
    await engine.handle(newInvocationId).attach();
    assert.deepEqual(steps, ["pack", "pack"]);
  });

  it("restarts a workflow that caused its caller's failure, and lookups by key return the new outcome", async () => {
    const site = new Site(async (_ctx, step) => [await step("build"), await step("switch")]);
    site.broken.add("switch");
    const calls: string[] = [];
    const team = service("team", {
      ship: async (ctx) => {
        await ctx.run("tell", () => void calls.push("tell"));
        return ctx.call(site.flow, "k");
      },
      ask: (ctx) => ctx.attach({ workflow: site.flow, key: "k" }),
    });
    await using engine = await createTestEngine({ services: [site.flow, team] });
    const first = await engine.send(team.ship);
    await assert.rejects(first.attach(), /switch is broken/);
    await assert.rejects(engine.call(team.ask), /switch is broken/);
    site.broken.clear();
    const { newInvocationId = "", reason = "" } = await again(engine, first.invocationId);
    assert.match(reason, /^the call to flow\/k\/run failed; the invocations that it called also resume$/);
    const result = ["build", "switch"];
    assert.deepEqual(await engine.handle(newInvocationId).attach(), result);
    assert.deepEqual(await engine.call(team.ask), result);
    assert.deepEqual(calls, ["tell"]);
    assert.deepEqual(site.done, ["build", "switch", "switch"]);
    await assert.rejects(engine.send(site.flow, "k"), { code: "workflow-already-started" });
    await assert.rejects(first.attach(), /switch is broken/, "the old one keeps its outcome");
  });
});

describe("restarting with a different result", () => {
  it("continues as if the step had returned that result", async () => {
    const seen: unknown[] = [];
    const shop = service("shop", {
      order: async (ctx) => {
        const price = await ctx.run<unknown>("price", () => 1);
        await ctx.run("charge", () => void seen.push(price));
      },
    });
    await using engine = await createTestEngine({ services: [shop] });
    const first = await engine.send(shop.order);
    await first.attach();
    for (const value of [{ cents: 5, at: { $date: "2030-01-01T00:00:00.000Z" } }, null]) {
      const edited: ActionRequest = { action: "restart", result: { command: 1, value } };
      const { newInvocationId = "" } = await again(engine, first.invocationId, edited);
      await engine.handle(newInvocationId).attach();
    }
    assert.deepEqual(seen, [1, { cents: 5, at: new Date("2030-01-01") }, null]);
    const { plan } = await runCallAction(engine.engine, rowOf(engine, first.invocationId), {
      action: "restart",
      result: { command: 1, value: 2 },
      dryRun: true,
    });
    assert.deepEqual(
      [plan?.fromCommand, plan?.kept.map(({ name }) => name), plan?.again.map(({ name }) => name)],
      [1, ["price"], ["charge"]],
    );
  });
});
