/**
 * Sends the stream items of one execution of a step, in batches.
 *
 * The engine withdraws an execution's items when its attempt ends. The execution itself can outlive the attempt, and a later
 * attempt can adopt it. The items are therefore also kept here, so that they can be sent again.
 */
import type { StreamWrite } from "@holdfast/protocol";

import { STREAM_OPTION_KEYS } from "../definition/option-names.ts";
import type { StreamOptions, StreamWriter } from "../stream-types.ts";
import type { LogContext } from "./error-conversion.ts";
import { checkOptionNames } from "./option-warnings.ts";
import { isSameStream, SentStreamItems, type StreamBatch } from "./sent-stream-items.ts";
import type { SessionCodec } from "./session-codec.ts";
import type { StepStreamOutput } from "./step-executions.ts";
import { itemEncoder, streamAddress, type StreamAddress } from "./stream-address.ts";

/** The minimum time between two batches, in milliseconds, unless a batch reaches `BATCH_BYTES`. */
const BATCH_MS = 20;
const BATCH_BYTES = 64 * 1024;
/** An execution that has written more than this cannot be adopted. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/** The approximate memory that an item needs in addition to its value, in bytes. */
const ITEM_OVERHEAD = 100;

type Attempt = LogContext & { readonly values: SessionCodec };

export class StepStreamBuffer implements StepStreamOutput {
  /** The attempt that started the execution. */
  readonly #attempt: Attempt;
  /** Drops the write unless the execution belongs to a running step. */
  readonly #send: (write: StreamWrite) => void;
  #unsent: StreamBatch[] = [];
  #unsentBytes = 0;
  /** Undefined once the limit has been exceeded. */
  #sent: SentStreamItems | undefined = new SentStreamItems();
  #sentBytes = 0;
  #sentAt = Number.NEGATIVE_INFINITY;
  #stopTimer: (() => void) | undefined = undefined;

  constructor(attempt: Attempt, send: (write: StreamWrite) => void) {
    this.#attempt = attempt;
    this.#send = send;
  }

  get isComplete(): boolean {
    return this.#sent !== undefined;
  }

  writer(name: string, options: StreamOptions | undefined): StreamWriter {
    checkOptionNames(this.#attempt, options, STREAM_OPTION_KEYS, "step.stream");
    const address = streamAddress(this.#attempt.start, name, options);
    const encode = itemEncoder(this.#attempt.values, address);
    return { write: (item) => this.#write(address, encode(item)) };
  }

  #write(address: StreamAddress, item: Uint8Array): void {
    const { key, scope } = address;
    const last = this.#unsent.findLast((batch) => batch.address.key === key && batch.address.scope === scope);
    if (last !== undefined && isSameStream(last.address, address)) last.items.push(item);
    else this.#unsent.push({ address, items: [item] });
    this.#unsentBytes += item.length + ITEM_OVERHEAD;
    const { elapsed, trialTimers } = this.#attempt.environment;
    const waitMs = this.#sentAt + BATCH_MS - elapsed();
    if (waitMs <= 0 || this.#unsentBytes >= BATCH_BYTES) this.flush();
    // These timers also fire while a test has paused the clock.
    else this.#stopTimer ??= trialTimers.set(waitMs, () => this.flush());
  }

  flush(): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    const batches = this.#unsent;
    this.#unsent = [];
    this.#sentAt = this.#attempt.environment.elapsed();
    this.#sentBytes += this.#unsentBytes;
    this.#unsentBytes = 0;
    if (this.#sentBytes > KEPT_BYTES_MAX) this.#sent = undefined;
    for (const { address, items } of batches) this.#sent?.add(address, items);
    for (const batch of batches) this.#sendBatch(batch);
  }

  resend(): void {
    for (const batch of this.#sent?.batches(BATCH_BYTES) ?? []) this.#sendBatch(batch);
  }

  #sendBatch({ address, items }: StreamBatch): void {
    this.#send({ ...address, items });
  }
}
