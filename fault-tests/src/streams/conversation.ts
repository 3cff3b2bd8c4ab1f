/** The load on one key: a caller that runs turns, a sender of events, and two waiters. It records what was acknowledged. */
import { setTimeout as wait } from "node:timers/promises";

import type { Client } from "@holdfast/client";

import { between, type Random } from "../workload/random.ts";
import { LAST_LABEL, opened, REFS, tick, type TurnResult } from "./program-contract.ts";
import { retry } from "./retry.ts";

const SEND_PAUSE_MS_MAX = 300;
/** The fraction of acknowledged events that are sent again, as after a lost response. */
const RESENT = 0.2;

export type Turn = { readonly name: string; readonly invocationId: string; readonly result: TurnResult };

export type ConversationOptions = {
  readonly client: Client;
  readonly key: string;
  readonly random: Random;
  /** Abandons all requests. */
  readonly signal: AbortSignal;
  readonly onTurnAccepted: (invocationId: string) => void;
};

export class Conversation {
  readonly key: string;
  /** The completed turns, in order. */
  readonly turns: Turn[] = [];
  /** The labels of the events that were acknowledged over HTTP, in order. */
  readonly sent: string[] = [];
  /** The labels that each waiter returned. */
  waiters: ReadonlyArray<readonly string[]> = [];
  readonly #options: ConversationOptions;
  #isStopping = false;

  constructor(options: ConversationOptions) {
    this.key = options.key;
    this.#options = options;
  }

  /** Resolves after `stop`, when the last turn and the waiters have completed. */
  async run(): Promise<void> {
    const { client, key } = this.#options;
    const waiters = await Promise.all(
      [false, true].map((hasTimeout) => {
        const options = { idempotencyKey: `${key}-${hasTimeout}` };
        return this.#retry(() => client.send(REFS.collect, { key, hasTimeout }, options));
      }),
    );
    await Promise.all([this.#runTurns(), this.#sendEvents()]);
    await this.#retry(() => client.emit(tick, LAST_LABEL, { key, id: `${key}-${LAST_LABEL}` }));
    this.waiters = await Promise.all(waiters.map((handle) => this.#retry(() => handle.attach())));
  }

  stop(): void {
    this.#isStopping = true;
  }

  async readLists(): Promise<{ readonly history: readonly string[]; readonly inbox: readonly string[] }> {
    const { client, key } = this.#options;
    return {
      history: await this.#retry(() => client.call(REFS.history, key)),
      inbox: await this.#retry(() => client.call(REFS.inbox, key)),
    };
  }

  async #runTurns(): Promise<void> {
    const { client, key, onTurnAccepted } = this.#options;
    while (!this.#isStopping) {
      const name = `${key}-turn${this.turns.length}`;
      const handle = await this.#retry(() => client.send(REFS.turn, key, name, { idempotencyKey: name }));
      onTurnAccepted(handle.invocationId);
      const result = await this.#retry(() => handle.attach());
      this.turns.push({ name, invocationId: handle.invocationId, result });
    }
  }

  async #sendEvents(): Promise<void> {
    const { client, key, random } = this.#options;
    while (!this.#isStopping) {
      const label = `${key}-http${this.sent.length}`;
      do {
        await this.#retry(() => client.emit(tick, label, { key, id: label }));
        await this.#retry(() => client.emit(opened, label, { key: label, id: label }));
      } while (random() < RESENT);
      this.sent.push(label);
      await wait(between(random, 0, SEND_PAUSE_MS_MAX));
    }
  }

  #retry<Result>(request: () => Promise<Result>): Promise<Result> {
    return retry(request, this.#options.signal);
  }
}
