/** Reads a stream with the client, which reconnects automatically, and keeps the items as an application would. */
import type { Client } from "@holdfast/client";
import type { StreamEvent } from "@holdfast/protocol";

import type { Item } from "./program-contract.ts";
import { retry } from "./retry.ts";

export type ReaderOptions = {
  /** When the reader joined, for reports. */
  readonly kind: string;
  readonly stream: string;
  /** Restricts the reader to one turn. */
  readonly invocationId?: string;
};

type Received = Extract<StreamEvent<Item>, { type: "item" }>;

export class Reader {
  readonly options: ReaderOptions;
  /** The invocations whose `end` event has arrived. */
  readonly ended = new Set<string>();
  /** The executions that have written items and have no closing event yet. */
  readonly open = new Set<number>();
  /** Events that no correct stream contains, and the error that ended the reader. */
  readonly problems: string[] = [];
  withdrawals = 0;
  /** True once the iterator has ended or thrown. */
  isOver = false;
  #kept: Received[] = [];

  constructor(client: Client, options: ReaderOptions, signal: AbortSignal) {
    this.options = options;
    void this.#read(client, signal);
  }

  get kept(): readonly Item[] {
    return this.#kept.map(({ value }) => value);
  }

  async #read(client: Client, signal: AbortSignal): Promise<void> {
    const { stream, invocationId } = this.options;
    const options = { signal, ...(invocationId === undefined ? {} : { invocationId }) };
    let hasReceived = false;
    const iterate = async (): Promise<void> => {
      for await (const event of client.stream<Item>(stream, options)) {
        hasReceived = true;
        this.#take(event);
      }
    };
    try {
      // The client gives up if it cannot make its first connection. After that, it must reconnect without help.
      await retry(iterate, signal, () => !hasReceived);
    } catch (error) {
      if (!signal.aborted) this.problems.push(`failed with ${String(error)}`);
    }
    this.isOver = true;
  }

  #take(event: StreamEvent<Item>): void {
    if (event.type === "trimmed" || event.type === "stopped" || this.ended.has(event.invocationId)) {
      this.problems.push(`received the unexpected event ${JSON.stringify(event)}`);
    } else if (event.type === "item") {
      this.#kept.push(event);
      if (event.execution !== undefined) this.open.add(event.execution);
    } else if (event.type === "end") {
      this.ended.add(event.invocationId);
      if (event.outcome !== "succeeded") this.problems.push(`received the outcome ${event.outcome}`);
    } else {
      this.open.delete(event.execution);
      if (event.type !== "withdrawn") return;
      this.withdrawals += 1;
      this.#kept = this.#kept.filter(({ execution }) => execution !== event.execution);
    }
  }
}
