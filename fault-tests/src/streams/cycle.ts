/** The conversations and readers between two verifications. Each cycle has its own keys and streams. */
import { readFileSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";

import { oneOf, type Random } from "../workload/random.ts";
import type { Violation } from "../workload/violation.ts";
import { checkAgreement, checkEvents, checkHistory, checkReader, isDelivered } from "./checks.ts";
import { Conversation, type Turn } from "./conversation.ts";
import { streamsOf, type LedgerLine } from "./program-contract.ts";
import { Reader, type ReaderOptions } from "./reader.ts";
import type { Servers } from "./servers.ts";

const CONVERSATIONS = 3;
/** The fraction of turns that get a reader of their own. */
const FOLLOWED = 0.3;
const WAIT_MS_MAX = 120_000;
const PAUSE_MS = 50;

export type Verdict = {
  readonly violations: readonly Violation[];
  readonly counts: Readonly<Record<"turns" | "events" | "readers" | "kept items" | "withdrawals", number>>;
};

export class Cycle implements Disposable {
  readonly #servers: Servers;
  readonly #random: Random;
  readonly #abort = new AbortController();
  readonly #conversations: readonly Conversation[];
  readonly #streams: readonly [string, ...string[]];
  readonly #readers: Reader[] = [];
  #running = CONVERSATIONS;
  #failure: Error | undefined;

  /** Starts the load. `name` must not contain a hyphen. */
  constructor(name: string, servers: Servers, random: Random) {
    this.#servers = servers;
    this.#random = random;
    const keys = Array.from({ length: CONVERSATIONS }, (_, index) => `${name}-key${index}`);
    this.#streams = [name, ...keys];
    for (const stream of this.#streams) this.#read({ kind: "live", stream });
    const { signal } = this.#abort;
    this.#conversations = keys.map((key) => {
      const onTurnAccepted = (invocationId: string): void => {
        if (random() < FOLLOWED) this.#read({ kind: "single-turn", stream: key, invocationId });
      };
      return new Conversation({ client: servers.connect(), key, random, signal, onTurnAccepted });
    });
    for (const conversation of this.#conversations)
      conversation.run().then(
        () => (this.#running -= 1),
        (error: unknown) => (this.#failure ??= new Error(`a request failed: ${String(error)}`)),
      );
  }

  /** True if a reader holds output of a step that a kill could interrupt. */
  get hasProvisionalOutput(): boolean {
    return this.#readers.some(({ open }) => open.size > 0);
  }

  /** Resolves when a live reader has seen the end of several more turns. */
  async progress(): Promise<void> {
    const before = this.#conversations.flatMap(({ turns }) => turns).length;
    const [live] = this.#readers;
    const hasProgressed = (): boolean =>
      live?.isOver === true || (live?.ended.size ?? 0) >= before + CONVERSATIONS;
    if (!(await this.#eventually(hasProgressed))) throw new Error("the turns did not reach the live reader");
  }

  addReader(): void {
    this.#read({ kind: "joining", stream: oneOf(this.#random, this.#streams) });
  }

  /** Stops the load, waits until all work is complete, and verifies it. */
  async verify(ledgerFile: string): Promise<Verdict> {
    const [conversations, readers] = [this.#conversations, this.#readers];
    const violations: Violation[] = [];
    const expect = async (what: string, condition: () => boolean | Promise<boolean>): Promise<void> => {
      if (!(await this.#eventually(condition))) violations.push({ kind: "stuck", text: what });
    };
    for (const conversation of conversations) conversation.stop();
    await expect("a turn or a waiter did not complete", () => this.#running === 0);
    for (const stream of this.#streams) this.#read({ kind: "late", stream });
    await expect("a reader did not receive the end of every turn", () =>
      readers.every((reader) => this.#isComplete(reader)),
    );
    // The checks report the deliveries that are still missing after the timeout.
    await this.#eventually(() => {
      const lines = readLedger(ledgerFile);
      return conversations.every((conversation) => isDelivered(conversation, lines));
    });
    // A second delivery of an event is in the ledger once its invocation has completed.
    const { admin } = this.#servers.connect();
    await expect("an invocation did not complete", async () => (await admin.counts()).inFlight === 0);

    const ledger = readLedger(ledgerFile);
    for (const reader of readers) violations.push(...checkReader(reader, this.#turnsOf(reader), ledger));
    violations.push(...checkAgreement(readers));
    for (const conversation of conversations) {
      const { history, inbox } = await conversation.readLists();
      violations.push(...checkHistory(conversation, history), ...checkEvents(conversation, inbox, ledger));
    }
    const turns = sum(conversations, (each) => each.turns.length);
    const counts = {
      turns,
      // Each label is sent as a `tick` and as an `opened`, and each turn has two labels.
      events: 2 * (2 * turns + sum(conversations, ({ sent }) => sent.length)),
      readers: readers.length,
      "kept items": sum(readers, ({ kept }) => kept.length),
      withdrawals: sum(readers, ({ withdrawals }) => withdrawals),
    };
    return { violations, counts };
  }

  [Symbol.dispose](): void {
    for (const conversation of this.#conversations) conversation.stop();
    this.#abort.abort();
  }

  #read(options: ReaderOptions): void {
    this.#readers.push(new Reader(this.#servers.connect(), options, this.#abort.signal));
  }

  #turnsOf({ options: { stream, invocationId: only } }: Reader): Turn[][] {
    return this.#conversations
      .filter(({ key }) => streamsOf(key).includes(stream))
      .map(({ turns }) => turns.filter(({ invocationId }) => only === undefined || invocationId === only));
  }

  #isComplete(reader: Reader): boolean {
    if (reader.problems.length > 0) return true;
    if (reader.options.invocationId !== undefined && !reader.isOver) return false;
    return this.#turnsOf(reader)
      .flat()
      .every(({ invocationId }) => reader.ended.has(invocationId));
  }

  /** Returns false after a timeout. Throws if a request has failed or a server has exited. */
  async #eventually(condition: () => boolean | Promise<boolean>): Promise<boolean> {
    for (const deadline = performance.now() + WAIT_MS_MAX; performance.now() < deadline;) {
      for (const server of this.#servers.all) server.assertAlive();
      if (this.#failure !== undefined) throw this.#failure;
      if (await condition()) return true;
      await wait(PAUSE_MS);
    }
    return false;
  }
}

/** Ignores an unterminated last line, which is still being written. */
function readLedger(file: string): LedgerLine[] {
  const lines = readFileSync(file, "utf8").split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line) as LedgerLine);
}

function sum<Each>(all: readonly Each[], valueOf: (each: Each) => number): number {
  return all.reduce((total, each) => total + valueOf(each), 0);
}
