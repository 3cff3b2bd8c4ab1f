/** Runs the real server, one language's test program in a separate process, and the relay between them. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";

import { EngineProcess, TemporaryDirectory, type EngineOptions } from "@holdfast/testkit";

import type { Language } from "../languages.ts";
import type { Mode } from "../modes.ts";
import { Relay, type Strike } from "./relay.ts";
import { REQUEST_SIGNING_PEM } from "./request-signing.ts";
import { ServedProgram } from "./served-program.ts";
import { Tester } from "./tester.ts";

/** The timeout for one run of a case, which takes less than a second on an idle machine. */
const PART_MAX_MS = 300_000;

/** Retries are frequent and practically unlimited, so the server reaches a restarted process quickly. */
const RETRIES = { "retry.initialInterval": "10ms", "retry.maxInterval": "50ms", "retry.maxAttempts": 10_000 };

/** The process to kill. */
export type Victim = "handler" | "server";

export type Blow = Omit<Strike, "kill"> & { readonly victim: Victim };

export class Harness implements AsyncDisposable {
  readonly #directory = new TemporaryDirectory();
  readonly #options: EngineOptions;
  readonly program: ServedProgram;
  #engine!: EngineProcess;
  /** Relays for the handlers, the ingress and the admin API. They provide addresses that stay the same across restarts. */
  #relays!: Readonly<Record<"handlers" | "ingress" | "admin", Relay>>;

  private constructor(language: Language, { inactivityTimeoutMs }: Mode) {
    const keyFile = this.#directory.file("identity.pem");
    writeFileSync(keyFile, REQUEST_SIGNING_PEM, { mode: 0o600 });
    const settings = {
      ...RETRIES,
      "session.inactivityTimeout": `${inactivityTimeoutMs}ms`,
      "identity.keyFile": keyFile,
    };
    this.#options = { data: this.#directory.file("data"), settings };
    this.program = new ServedProgram(language, this.#directory.make("program"));
  }

  /** Resolves when the server has registered the program. */
  static async start(language: Language, mode: Mode): Promise<Harness> {
    const harness = new Harness(language, mode);
    await harness.program.start();
    harness.#engine = await EngineProcess.start(harness.#options);
    harness.#relays = {
      handlers: await Relay.to(() => harness.program.port),
      ingress: await Relay.to(() => portOf(harness.#engine.ingressUrl)),
      admin: await Relay.to(() => portOf(harness.#engine.adminUrl)),
    };
    try {
      await harness.program.whenReady(async () => (await harness.tester(false).register("")) !== undefined);
      return harness;
    } catch (error) {
      await harness[Symbol.asyncDispose]();
      throw error;
    }
  }

  tester(isKilled: boolean): Tester {
    const { handlers, ingress, admin } = this.#relays;
    const addresses = { ingressUrl: ingress.url, adminUrl: admin.url, handlersUrl: handlers.url };
    return new Tester(addresses, this.program, isKilled);
  }

  /** Runs one part of a case. If the part hangs, it fails with the output of all processes and the server's tables. */
  async part<Value>(name: string, what: () => Promise<Value>): Promise<Value> {
    const ended = new AbortController();
    const overdue = async (): Promise<never> => {
      await setTimeout(PART_MAX_MS, undefined, { signal: ended.signal });
      return assert.fail(`${name}: did not finish within ${PART_MAX_MS / 1_000} s\n${await this.#state()}`);
    };
    try {
      return await Promise.race([what(), overdue()]);
    } finally {
      ended.abort();
    }
  }

  /** Runs `what` and returns the number of messages that the handlers sent during it. */
  async count(what: () => Promise<void>): Promise<number> {
    const { handlers } = this.#relays;
    await this.#clear();
    handlers.count();
    await what();
    return handlers.messages;
  }

  /**
   * Runs `what` and kills the victim at the given message. Returns true if the kill happened, in which case the victim has
   * been restarted.
   */
  async withBlow({ victim, ...when }: Blow, what: () => Promise<void>): Promise<boolean> {
    const { handlers } = this.#relays;
    let struck: Promise<void> | undefined;
    const kill = (): void => {
      struck = this.killAndRestart(victim);
      // Awaited below. Until then, its rejection must not count as unhandled.
      struck.catch(() => {});
    };
    await this.#clear();
    handlers.count({ ...when, kill });
    try {
      await what();
    } finally {
      handlers.count();
      await struck;
    }
    return struck !== undefined;
  }

  async killAndRestart(victim: Victim): Promise<void> {
    if (victim === "server") {
      await this.#engine.kill();
      this.#engine = await EngineProcess.start(this.#options);
    } else {
      await this.program.kill();
      await this.program.start();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#engine.kill();
    await this.program.kill();
    for (const relay of Object.values(this.#relays)) await relay.close();
    this.#directory[Symbol.dispose]();
  }

  /** Kills the invocations that earlier cases left in flight, so that their messages are not counted for the next case. */
  async #clear(): Promise<void> {
    const tester = this.tester(true);
    const left = await tester.query<{ id: string }>(
      "SELECT id FROM sys_invocation WHERE status <> 'completed'",
    );
    for (const { id } of left) await tester.end(id, "kill");
  }

  /** Describes the in-flight invocations and the recent output of the processes. */
  async #state(): Promise<string> {
    const query = `SELECT id, target, status, retry_count, last_failure, next_retry_at, pinned_deployment_id
      FROM sys_invocation WHERE status <> 'completed'`;
    let rows: string;
    try {
      rows = JSON.stringify(await this.tester(false).query(query), undefined, 1);
    } catch (error) {
      rows = `${String(error)} ${String((error as Error).cause)}`;
    }
    const relay = this.#relays.handlers.state;
    return `invocations: ${rows}\nrelay: ${relay}\nserver: ${this.#engine.output}\nhandlers: ${this.program.output}`;
  }
}

function portOf(url: string): number {
  return Number(new URL(url).port);
}
