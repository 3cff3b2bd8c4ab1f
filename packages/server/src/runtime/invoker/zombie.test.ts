/** Tests attempts and engines that have been replaced but keep running. Their messages must have no effect. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { decodeRecords } from "@holdfast/engine";
import {
  MessageType,
  type EngineSessionPort,
  type HandlerEndpoint,
  type SdkMessage,
  type StartMessage,
} from "@holdfast/protocol";
import { inProcessEndpoint, service } from "@holdfast/sdk";
import { OrphanedExecutions } from "@holdfast/sdk/internals";
import { MemoryLogData, MemoryLog, MemoryStore } from "@holdfast/storage";
import { until } from "@holdfast/testkit";

import { systemClock } from "../../base/clock.ts";
import { LocalClient } from "../../hosts/embedded/local-client.ts";
import { Engine } from "../engine/engine.ts";
import { proposal, run, script, scriptedManifest } from "./testing/scripted-endpoint.ts";
import { SessionWorld, settle } from "./testing/session-harness.ts";

/** In-process handlers whose sessions the test drives manually. */
class Puppets implements HandlerEndpoint {
  readonly manifest = { ...scriptedManifest, wires: ["in-process"] as const };
  readonly sessions: Array<{
    readonly start: StartMessage;
    readonly engine: EngineSessionPort;
    aborted: string;
  }> = [];

  open(
    start: StartMessage,
    engine: EngineSessionPort,
  ): { receive: () => void; abort: (reason: string) => void } {
    const session = { start, engine, aborted: "" };
    this.sessions.push(session);
    return {
      receive: () => {},
      abort: (reason) => {
        session.aborted = reason;
      },
    };
  }

  async session(attempt: number): Promise<EngineSessionPort> {
    const find = () => this.sessions.find(({ start }) => start.attempt === attempt);
    await until(() => find() !== undefined, `attempt ${attempt}`);
    return find()?.engine as EngineSessionPort;
  }
}

async function puppetWorld(): Promise<
  { puppets: Puppets; world: SessionWorld; id: string } & AsyncDisposable
> {
  const puppets = new Puppets();
  const endpoints = new Map([["puppets", puppets]]);
  const world = await SessionWorld.open({ endpoints });
  const { invocationId } = await world.client.send(script.go);
  return { puppets, world, id: invocationId, [Symbol.asyncDispose]: () => world.close() };
}

const LAST_WORDS: readonly SdkMessage[] = [
  run(7) as SdkMessage,
  proposal(7, "from the dead") as SdkMessage,
  { type: MessageType.Output, result: { kind: "void" } },
  { type: MessageType.End },
];

describe("an abandoned attempt", () => {
  it("records nothing once the next attempt has started, whatever it sends", async () => {
    await using played = await puppetWorld();
    const { puppets, world, id } = played;
    const zombie = await puppets.session(1);
    await world.request({ kind: "pause", id });
    await world.request({ kind: "resume", id, deployment: undefined });
    const living = await puppets.session(2);
    for (const message of LAST_WORDS) zombie.receive(message);
    zombie.closed("lost");
    living.receive(run(1, "living") as SdkMessage);
    await until(() => world.row(id).commandCount === 2, "the living one's command");
    await settle();
    assert.deepEqual(
      [world.status(id), world.row(id).attempt, world.row(id).journalLength],
      ["running", 2, 2],
    );
  });

  it("is rejected by the state machine if its messages were on their way to the log when it was abandoned", async () => {
    await using played = await puppetWorld();
    const { puppets, world, id } = played;
    const zombie = await puppets.session(1);
    // All in one tick: the messages arrive just after the pause, the invocation resumes, and then the messages are proposed.
    const paused = world.request({ kind: "pause", id });
    for (const message of LAST_WORDS) zombie.receive(message);
    const resumed = world.request({ kind: "resume", id, deployment: undefined });
    await Promise.all([paused, resumed]);
    await puppets.session(2);
    const records = world.log.appended.flatMap(({ payload }) =>
      decodeRecords(payload).map(({ body }) => body),
    );
    const order = records.flatMap((body) => ("id" in body && body.id === id ? [body.kind] : []));
    assert.deepEqual(order, ["invoke", "pause", "resume", "attempt-messages"], "they are in the log");
    assert.deepEqual(
      [world.status(id), world.row(id).attempt, world.row(id).journalLength],
      ["running", 2, 1],
    );
    await world.crash();
    assert.deepEqual([world.status(id), world.row(id).journalLength], ["running", 1]);
  });

  it("is notified of the abort", async () => {
    await using played = await puppetWorld();
    const { puppets, world, id } = played;
    await puppets.session(1);
    await world.request({ kind: "kill", id });
    await until(() => puppets.sessions[0]?.aborted !== "", "the abort");
    assert.match(puppets.sessions[0]?.aborted ?? "", /killed/);
  });
});

describe("an attempt of a purged invocation whose ID is reused", () => {
  /** Starts an invocation with an idempotency key. `replace` kills and purges it, and repeats its request, all in one tick. */
  async function replaceableWorld(t) {
    const puppets = new Puppets();
    const world = await SessionWorld.open({ endpoints: new Map([["puppets", puppets]]) });
    t.after(() => world.close());
    const { invocationId: id } = await world.client.send(script.go, undefined, { idempotencyKey: "key" });
    const zombie = await puppets.session(1);
    const records = world.log.appended.flatMap(({ payload }) => decodeRecords(payload));
    const invoke = records.find(({ body }) => body.kind === "invoke").body;
    const replacement = [{ kind: "kill", id }, { kind: "purge", id, journalOnly: false }, invoke];
    const replace = () => Promise.all(replacement.map((body) => world.request(body)));
    return { puppets, world, id, zombie, replace };
  }

  for (const [what, end] of [
    ["result", (zombie) => LAST_WORDS.forEach((message) => zombie.receive(message))],
    ["lost connection", (zombie) => zombie.closed("lost")],
  ])
    it(`does not end the new invocation's attempt with its ${what}`, async (t) => {
      const { puppets, world, id, zombie, replace } = await replaceableWorld(t);
      const replaced = replace();
      end(zombie);
      await replaced;
      await settle();
      const { status, attempt, journalLength } = world.row(id);
      assert.deepEqual([status, attempt, journalLength], ["running", 1, 1]);
      assert.equal(puppets.sessions.length, 2);
      for (const message of LAST_WORDS.slice(-2)) puppets.sessions[1].engine.receive(message);
      await until(() => world.status(id) === "completed", "the new invocation's own result");
    });

  it("does not give its failure to a caller that waits for the new invocation", async (t) => {
    const { puppets, world, id, replace } = await replaceableWorld(t);
    world.log.isHeld = true;
    const replaced = replace();
    const outcome = world.client
      .handle(id)
      .attach()
      .then(() => "succeeded", String);
    await settle();
    world.log.resume();
    await replaced;
    await until(() => puppets.sessions.length === 2, "the new attempt");
    for (const message of LAST_WORDS.slice(-2)) puppets.sessions[1].engine.receive(message);
    assert.equal(await outcome, "succeeded");
  });

  it("does not start in place of the new invocation's attempt", async (t) => {
    const { puppets, replace } = await replaceableWorld(t);
    await Promise.all([replace(), replace()]);
    await settle();
    assert.deepEqual(
      puppets.sessions.map(({ aborted }) => aborted !== ""),
      [true, false],
    );
  });
});

describe("an engine that is unaware that it was replaced", () => {
  it("records nothing, acknowledges nothing and reports its failure", async () => {
    const memory = new MemoryLogData();
    let passed = 0;
    const gates: Array<() => void> = [];
    const flow = service("flow", {
      go: async (ctx) => {
        await ctx.run("step", () => new Promise<void>((resolve) => void gates.push(resolve)));
        passed += 1;
      },
    });
    const failures: Error[] = [];
    const open = async (onFailed: (reason: Error) => void): Promise<Engine> =>
      Engine.open({
        clock: systemClock,
        log: await MemoryLog.open({ memory }),
        store: await MemoryStore.open(),
        // Simulate a separate handler process for each engine.
        endpoints: new Map([["embedded", inProcessEndpoint([flow], {}, { left: new OrphanedExecutions() })]]),
        onFailed,
        onWarning: assert.fail,
      });
    const zombie = await open((reason) => failures.push(reason));
    using _abandoning = { [Symbol.dispose]: () => zombie.abandon() };
    const { invocationId } = await new LocalClient(zombie).send(flow.go);
    await until(() => gates.length === 1, "the step");
    const living = await open(assert.fail);
    await using _closing = { [Symbol.asyncDispose]: () => living.close() };
    await until(() => gates.length === 2, "the step of the next attempt");
    gates[0]?.();
    await until(() => failures.length === 1, "the failure");
    assert.match(failures[0]?.message ?? "", /taken over/);
    assert.equal(passed, 0);
    await assert.rejects(new LocalClient(zombie).send(flow.go), { code: "shutting-down" });
    gates[1]?.();
    await new LocalClient(living).handle(invocationId).attach();
    assert.equal(passed, 1);
  });
});
