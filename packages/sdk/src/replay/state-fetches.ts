/**
 * The fetched reads of one attempt. See `fetched-state.ts` in the protocol package.
 *
 * The handler must not observe how long a fetch takes. The reads that it starts before it next becomes idle therefore form a
 * batch. Deliveries pause until the batch has all results, and its reads then resolve in order, in a round of their own. A replay
 * resolves the reads that were recorded with `isFetched` in the same way.
 */
import { type EagerStateRead, type FetchedStateMessage, MessageType } from "@holdfast/protocol";

import { queueMicrotask } from "./microtask-drain.ts";

interface FetchHost {
  readonly isOver: boolean;
  inTurn(work: Promise<void>): Promise<void>;
  whenQuiet(): Promise<void>;
}

interface Fetch {
  read: EagerStateRead;
  readonly resolve: (read: EagerStateRead) => void;
}

interface Batch {
  readonly fetches: Fetch[];
  /** The number of missing results, plus one while reads can join. */
  missing: number;
  readonly complete: () => void;
}

/** Receives a response as soon as it arrives, before the handler does. */
export type FetchListener = (response: FetchedStateMessage) => void;

export class StateFetches {
  /**
   * True once an operation has overtaken the continuation of a read. An attempt that has the whole state would number the
   * operations differently, so their order must be durable before a step uses its idempotency key.
   */
  isReordered = false;
  /** The batch that reads can still join. A read of a known value must also join it, so that reads resolve in order. */
  openBatch: Batch | undefined = undefined;
  readonly #session: FetchHost;
  /** The number of unresolved batches whose first read would have continued by now if its value had been known. */
  #delayedBatches = 0;
  /** The requests, oldest first. Those before `#responses` have their result. */
  #requests: Array<readonly [Batch, Fetch, FetchListener]> = [];
  #responses = 0;

  constructor(session: FetchHost) {
    this.#session = session;
  }

  /** True if code that would have continued with the whole state is still waiting for a read. */
  get isDelaying(): boolean {
    return this.#delayedBatches > 0;
  }

  /** Call before the handler starts any operation. */
  operationStarts(): void {
    this.isReordered ||= this.#delayedBatches > 0;
  }

  /** Resolves once that code has continued. No notification is delivered in the meantime. */
  async whenCaughtUp(): Promise<void> {
    while (this.isDelaying) await this.#session.inTurn(Promise.resolve());
  }

  /** Adds an issued read to the batch. Without a `listener`, the read already has its result. */
  add(read: EagerStateRead, resolve: Fetch["resolve"], listener: FetchListener | undefined): void {
    const batch = (this.openBatch ??= this.#newBatch());
    const fetch = { read, resolve };
    batch.fetches.push(fetch);
    if (listener === undefined) return;
    batch.missing += 1;
    this.#requests.push([batch, fetch, listener]);
  }

  /** Returns false if no read is waiting for a response. */
  receive(response: FetchedStateMessage): boolean {
    const request = this.#requests[this.#responses];
    if (request === undefined) return false;
    this.#responses += 1;
    if (this.#responses === this.#requests.length) [this.#requests, this.#responses] = [[], 0];
    const [batch, fetch, listener] = request;
    const { read } = fetch;
    fetch.read =
      read.type === MessageType.GetEagerState
        ? { type: read.type, key: read.key, value: response.value }
        : { type: read.type, keys: allKeys(response) };
    listener(response);
    countDown(batch);
    return true;
  }

  #newBatch(): Batch {
    const batch = { fetches: [] as Fetch[], missing: 1, complete: (): void => {} };
    const completed = new Promise<void>((resolve) => (batch.complete = resolve));
    queueMicrotask(() => (this.#delayedBatches += 1));
    void this.#session.whenQuiet().then(() => {
      this.openBatch = undefined;
      countDown(batch);
    });
    void this.#session.inTurn(completed).then(() => {
      this.#delayedBatches -= 1;
      for (const { read, resolve } of batch.fetches) if (!this.#session.isOver) resolve(read);
    });
    return batch;
  }
}

function allKeys({ keys, rest }: FetchedStateMessage): string[] {
  const all = [...keys];
  for (const [key] of rest) all.push(key);
  return all.toSorted();
}

function countDown(batch: Batch): void {
  batch.missing -= 1;
  if (batch.missing === 0) batch.complete();
}
