/**
 * Holds external proposals while the store is falling behind. Their callers wait for a response and send nothing more in the
 * meantime, which provides backpressure. The number and size of held proposals are limited, because they use memory.
 *
 * Handlers can also make the store fall behind, for example with a large fan-out. A small allowance of proposals per checkpoint
 * is therefore not held, so that light traffic does not wait for that work.
 */

import type { DocumentChange, ApplyOutcome, RecordBody } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { RecordUrgency } from "./batcher.ts";
import type { CheckpointThresholds } from "./checkpointer.ts";

const COUNT_MAX = 10_000;
const BYTES_MAX = 32 * 1024 * 1024;
const RELEASED_PER_TICK = 200;
/** The estimated memory overhead of a proposal, in bytes. It covers the proposal's objects and the caller's open request. */
const BYTES_EACH = 500;
/** The allowance, as a share of the checkpoint thresholds. By default, it covers about 700 small calls. */
const ALLOWANCE_SHARE = 1 / 20;

export type ProposalBackpressureDeps = {
  readonly thresholds: Pick<CheckpointThresholds, "dirtyRows" | "logBytes">;
  readonly soon: (run: () => void) => void;
  readonly mustWait: () => boolean;
  /** Throws a `HoldfastError` if it rejects the record. */
  readonly submit: (
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency: RecordUrgency,
    documents: readonly DocumentChange[] | undefined,
  ) => void;
};

type Held = {
  readonly body: RecordBody;
  readonly done: (outcome: ApplyOutcome) => void;
  readonly documents: readonly DocumentChange[] | undefined;
  readonly bytes: number;
};

export class ProposalBackpressure {
  readonly #deps: ProposalBackpressureDeps;
  #held: Held[] = [];
  #next = 0;
  #bytes = 0;
  #isReleasing = false;
  readonly #allowanceBytes: number;
  /** The part of the allowance that was used since the last `release`. */
  #allowanceUsedBytes = 0;

  constructor(deps: ProposalBackpressureDeps) {
    this.#deps = deps;
    const { dirtyRows, logBytes } = deps.thresholds;
    // A small proposal changes about one row.
    this.#allowanceBytes = ALLOWANCE_SHARE * Math.min(dirtyRows * BYTES_EACH, logBytes);
  }

  get count(): number {
    return this.#held.length - this.#next;
  }

  /** True if the limit is reached and further proposals must be rejected. */
  get isFull(): boolean {
    return this.count >= COUNT_MAX || this.#bytes >= BYTES_MAX;
  }

  /** Submits a proposal immediately, or queues it after those that are waiting. */
  take(
    body: RecordBody,
    done: (outcome: ApplyOutcome) => void,
    urgency: RecordUrgency = "urgent",
    documents?: readonly DocumentChange[],
  ): void {
    if (this.count === 0 && !this.#deps.mustWait()) {
      this.#deps.submit(body, done, urgency, documents);
      return;
    }
    const bytes = bytesOf(body, documents);
    if (this.count === 0 && this.#allowanceUsedBytes + bytes <= this.#allowanceBytes) {
      this.#allowanceUsedBytes += bytes;
      this.#deps.submit(body, done, urgency, documents);
      return;
    }
    this.#held.push({ body, done, documents, bytes });
    this.#bytes += bytes;
  }

  /** Submits the held proposals if the store has caught up, and renews the allowance. Call this whenever a checkpoint ends. */
  release(): void {
    this.#allowanceUsedBytes = 0;
    if (this.#isReleasing || this.count === 0) return;
    for (let left = RELEASED_PER_TICK; left > 0 && this.count > 0 && !this.#deps.mustWait(); left--)
      this.#submitNext();
    // If the store is still behind, a later call releases the rest.
    if (this.count === 0 || this.#deps.mustWait()) return;
    this.#isReleasing = true;
    this.#deps.soon(() => {
      this.#isReleasing = false;
      this.release();
    });
  }

  /** Submits all proposals, even if the store is behind. */
  releaseAll(): void {
    while (this.count > 0) this.#submitNext();
  }

  /** Drops all proposals and reports the error to their callers. */
  reject({ code, message }: HoldfastError): void {
    const rejected = this.#held.slice(this.#next);
    this.drop();
    for (const { done } of rejected) done({ ok: false, code, message });
  }

  /** Drops all proposals without responding to their callers. */
  drop(): void {
    this.#held = [];
    this.#next = 0;
    this.#bytes = 0;
  }

  #submitNext(): void {
    const held = this.#held[this.#next] as Held;
    this.#next += 1;
    this.#bytes -= held.bytes;
    if (this.#next === this.#held.length) {
      this.#held = [];
      this.#next = 0;
    }
    try {
      this.#deps.submit(held.body, held.done, "urgent", held.documents);
    } catch (error) {
      // The proposer's call has already returned, so report the rejection as an outcome.
      if (!(error instanceof HoldfastError)) throw error;
      held.done({ ok: false, code: error.code, message: error.message });
    }
  }
}

/**
 * Estimates the memory that a record of any kind uses: all of its byte arrays and strings, including header and metadata
 * names. This is not recursive, because the sender controls how deeply a manifest is nested.
 */
function bytesOf(body: RecordBody, documents: readonly DocumentChange[] = []): number {
  let bytes = BYTES_EACH * (1 + documents.length);
  const parts: unknown[] = [body, documents];
  while (parts.length > 0) {
    const part = parts.pop();
    if (typeof part === "string") bytes += part.length;
    else if (part instanceof Uint8Array) bytes += part.byteLength;
    else if (Array.isArray(part)) {
      bytes += part.length;
      for (const item of part) parts.push(item);
    } else if (typeof part === "object" && part !== null) {
      for (const [name, inner] of Object.entries(part)) {
        bytes += name.length;
        parts.push(inner);
      }
    }
  }
  return bytes;
}
