/** A small world for testing programs. It hosts them on the real engine with a virtual clock. */

import assert from "node:assert/strict";

import type { Invocation } from "@holdfast/engine";
import { decodeValue, type HandlerEndpoint } from "@holdfast/protocol";
import { inProcessEndpoint } from "@holdfast/sdk";
import { TestEngine } from "@holdfast/server/testing";

import type { Outcome } from "../programs/expected-outcome.ts";
import { PlainHost } from "../programs/plain-host.ts";
import { programServices, type ServicesVersion } from "../programs/services.ts";

/** The number of event-loop ticks without a durable write after which the engine is considered idle until the clock advances. */
const IDLE_ROUNDS = 4;
/** The virtual time after which an unfinished batch is considered stuck. */
const WAIT_MS_MAX = 200 * 86_400_000;
/** The interval between the operator's checks, in virtual milliseconds. Each check reads all invocations. */
const OPERATOR_INTERVAL_MS = 6 * 3_600_000;
/** The retention period, which is long enough that no invocation expires while a batch is running. */
const RETENTION_MS = 1_000 * 86_400_000;

export class World extends PlainHost {
  readonly #endpoints = new Map<string, HandlerEndpoint>();
  #engine!: TestEngine;

  protected get clock(): TestEngine["clock"] {
    return this.#engine.clock;
  }

  protected get client(): TestEngine {
    return this.#engine;
  }

  static async open(version: ServicesVersion = 1): Promise<World> {
    const world = new World();
    world.#serve(version);
    world.#engine = await TestEngine.open(
      {
        services: [],
        settings: {
          journalRetentionMs: RETENTION_MS,
          idempotencyRetentionMs: RETENTION_MS,
          workflowRetentionMs: RETENTION_MS,
        },
      },
      {
        endpoints: world.#endpoints,
      },
    );
    return world;
  }

  /** Registers the services as the engine does, but discards the handlers' logs. */
  #serve(version: ServicesVersion): void {
    const environment = {
      now: () => this.#engine.clock.now(),
      // The first endpoint is created before the engine exists.
      elapsed: () => (this.#engine as TestEngine | undefined)?.clock.elapsed() ?? 0,
      timers: { set: (ms: number, wake: () => void) => this.#engine.clock.after(ms, wake) },
    };
    this.#endpoints.set(
      "programs",
      inProcessEndpoint(programServices(this, version), { log() {} }, environment),
    );
  }

  /** Runs until all invocations have completed. Resumes paused ones, as an operator would. */
  async runToEnd(): Promise<void> {
    const { clock } = this.#engine;
    const end = clock.now() + WAIT_MS_MAX;
    let lookAt = 0;
    while (clock.now() < end) {
      await this.#settle();
      if (clock.now() >= lookAt) {
        if ((await this.#operate()) === 0) return;
        lookAt = clock.now() + OPERATOR_INTERVAL_MS;
      } else {
        clock.step(lookAt);
      }
    }
    assert.fail(`These never end:\n${this.open().map(describe).join("\n")}`);
  }

  /** Simulates a crash between two events, and restarts the engine from its durable state. */
  async crash(version: ServicesVersion = 1): Promise<void> {
    await this.#settle();
    this.#serve(version);
    this.#engine = await this.#engine.restart();
  }

  /** Advances the clock by the given number of alarms, one at a time. */
  async step(alarms: number): Promise<void> {
    for (let count = 0; count < alarms; count++) {
      await this.#settle();
      this.#engine.clock.step(this.#engine.clock.nextAlarm());
    }
  }

  async #settle(): Promise<void> {
    let seen = -1;
    for (let idle = 0; idle < IDLE_ROUNDS; idle++) {
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
      await this.settleHandedOver();
      const { progress } = this.#engine.engine;
      if (progress !== seen) idle = -1;
      seen = progress;
    }
  }

  /** Resumes the paused invocations. Returns the number of in-flight invocations. */
  async #operate(): Promise<number> {
    const open = this.open();
    for (const { id, status } of open)
      if (status === "paused")
        await this.#engine.engine.propose({ kind: "resume", id, deployment: undefined });
    return open.length;
  }

  open(): Array<Readonly<Invocation>> {
    const rows = [...this.#engine.engine.tables.invocations.all()].map(([, row]) => row);
    return rows.filter(({ status }) => status !== "completed");
  }

  outcome(id: string): Outcome {
    const { tables } = this.#engine.engine;
    const result = tables.invocations.get(id)?.result;
    assert.ok(result, `${id} has not ended`);
    if (result.kind === "failure") return { failure: result.failure.message };
    return { value: result.kind === "value" ? decodeValue(result.value) : undefined };
  }

  async close(): Promise<void> {
    await this.#engine.close();
  }
}

function describe(row: Readonly<Invocation>): string {
  const { service, key, handler } = row.target;
  return `${row.id} ${service}/${key}/${handler} is ${row.status}, waits for ${JSON.stringify([...row.open])}, ${row.lastFailure?.message ?? ""}`;
}
