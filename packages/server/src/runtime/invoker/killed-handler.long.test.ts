/** Tests handlers in a separate process that is repeatedly killed in the middle of steps while the engine keeps running. */

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { verifyTables } from "@holdfast/engine";
import { getCompletionId, MessageType, type HandlerRef } from "@holdfast/protocol";
import { Child, TemporaryDirectory, until } from "@holdfast/testkit";

import { quickRetries, SessionWorld } from "./testing/session-harness.ts";
import { TcpProxy } from "./testing/tcp-proxy.ts";

const PROGRAM = fileURLToPath(new URL("testing/killed-program.ts", import.meta.url));
const KILLS = 4;
const FLOWS_PER_KILL = 6;
const STEPS = 8;

const flow = { service: "flow", handler: "go", kind: "plain" } as HandlerRef<[steps: number], number>;
const add = { service: "counter", handler: "add", kind: "exclusive" } as HandlerRef<
  [key: string, by: number],
  number
>;

class Handlers {
  readonly #ledger: string;
  #child: Child | undefined;

  constructor(ledger: string) {
    this.#ledger = ledger;
  }

  /** Starts a process and returns the port that it listens on. */
  start(): Promise<number> {
    this.#child = new Child({ command: process.execPath, args: [PROGRAM, this.#ledger] });
    return this.#child.line("its port", Number);
  }

  async kill(): Promise<void> {
    await this.#child?.kill();
  }

  /** Returns the idempotency keys of all executions so far, in order. */
  executions(): string[] {
    if (!existsSync(this.#ledger)) return [];
    return readFileSync(this.#ledger, "utf8")
      .split("\n")
      .filter((line) => line !== "");
  }
}

/** Returns the idempotency keys of the steps whose results are recorded in a journal. */
function recordedSteps(world: SessionWorld): Set<string> {
  const keys = new Set<string>();
  for (const [id] of Array.from(world.engine.tables.invocations.all())) {
    for (const message of world.journal(id)) {
      if (message.type === MessageType.RunCompletion) keys.add(`${id}:${getCompletionId(message)}`);
    }
  }
  return keys;
}

describe("handlers whose process is killed", () => {
  it(`in the middle of steps, ${KILLS} times: interrupted steps run again, recorded ones do not, objects count once`, async () => {
    const folder = new TemporaryDirectory().path;
    const handlers = new Handlers(join(folder, "ledger"));
    const proxy = await TcpProxy.listen([await handlers.start()]);
    const close = async (): Promise<void> => {
      await handlers.kill();
      await proxy.close();
    };
    await using world = await SessionWorld.open({ url: proxy.url, close }, { settings: quickRetries(1_000) });
    const handles = [];
    const rounds: Array<{ readonly executed: number; readonly recorded: ReadonlySet<string> }> = [];
    for (let kill = 0; kill < KILLS; kill++) {
      for (let i = 0; i < FLOWS_PER_KILL; i++) handles.push(await world.client.send(flow, STEPS));
      const seen = handlers.executions().length;
      // Vary the time of the kill, from the first step to well into the work.
      await until(() => handlers.executions().length >= seen + 1 + (kill % 4) * 5, "work");
      await handlers.kill();
      await until(() => world.engine.health().runningAttempts === 0, "the loss to be noticed");
      rounds.push({ executed: handlers.executions().length, recorded: recordedSteps(world) });
      proxy.targets = [await handlers.start()];
    }
    for (const handle of handles) assert.equal(await handle.attach(), (STEPS * (STEPS + 1)) / 2);
    assert.equal(await world.client.call(add, "all", 0), KILLS * FLOWS_PER_KILL);
    const executions = handlers.executions();
    for (const { executed, recorded } of rounds) {
      const repeated = executions.slice(executed).filter((key) => recorded.has(key));
      assert.deepEqual(repeated, [], "recorded steps ran again");
    }
    assert.ok(executions.length > new Set(executions).size, "no kill fell into a step");
    assert.deepEqual(verifyTables(world.engine.tables).problems, []);
    assert.deepEqual(world.failures, []);
  });
});
