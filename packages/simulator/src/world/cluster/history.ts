/**
 * Converts the contents of the shared log to events for the invariants. The log is authoritative, regardless of what the
 * servers believe. Here, a `life` is the epoch in which a server is leader.
 *
 * A leader does not find out immediately that it has been replaced, so it can still send messages to handlers. Those
 * messages derive from records of the old epoch, and newer attempts supersede them. A replaced leader may send such messages
 * only briefly (LOG-9).
 */

import { hash } from "node:crypto";

import { decodeRecords, type Tables } from "@holdfast/engine";
import { decodeLogEntry } from "@holdfast/storage/shared";

import type { EntryMemory } from "../../../../storage/src/testing/memory-entry-store.ts";
import type { Effect, LoggedBatch, WorldEvent } from "../../invariants/world-event.ts";
import type { WorldMarker } from "../world-markers.ts";

/**
 * How long a replaced leader may still act. If an append is confirmed within this time, the leader treats that as proof that
 * it still leads, even though another server might have taken over in the meantime.
 */
const REPLACED_MS_MAX = 3_000;
/** The number of checkpoints that are kept. The log is trimmed only up to the oldest of them. */
const CHECKPOINTS_KEPT = 2;

export type SharedHistoryOptions = {
  readonly memory: EntryMemory;
  readonly emit: (event: WorldEvent) => void;
  /** Reports a violated guarantee. */
  readonly fail: (error: Error) => void;
  readonly seen: (marker: WorldMarker) => void;
  /** Returns the virtual time in milliseconds. */
  readonly now: () => number;
};

export class SharedHistory {
  readonly #options: SharedHistoryOptions;
  #seen = 0;
  /** The epoch of the newest `begin` entry. `#life` is the epoch of the latest leader that has started to act. */
  #epoch = 0;
  #life = 0;
  /** The time at which the leader of each epoch was replaced. */
  readonly #replacedAt = new Map<number, number>();
  /** The name of the checkpoint up to which the log may be trimmed. */
  #checkpoint = "";
  #trimmed = 0;

  constructor(options: SharedHistoryOptions) {
    this.#options = options;
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** Emits events for any changes to the log. Call this whenever the log may have changed. */
  poll(): void {
    const { memory, emit } = this.#options;
    while (this.#seen < memory.last) this.#follow(this.#seen + 1);
    const checkpoint = [...memory.files.keys()].toSorted().at(-CHECKPOINTS_KEPT) ?? "";
    if (checkpoint > this.#checkpoint) {
      this.#checkpoint = checkpoint;
      emit({ kind: "checkpointed", life: this.#life, position: positionOf(checkpoint) });
    }
    const trimmed = memory.first - 1;
    if (trimmed > this.#trimmed) {
      this.#trimmed = trimmed;
      emit({ kind: "trimmed", life: this.#life, upTo: trimmed, head: memory.first });
    }
  }

  #follow(position: number): void {
    const { emit, now } = this.#options;
    this.#seen = position;
    const { kind, epoch, batch } = this.#entryAt(position);
    if (kind === "begin") {
      this.#replacedAt.set(this.#epoch, now());
      this.#epoch = epoch;
    }
    // Attribute a `begin` entry to the previous leader. The new leader records nothing until it has reported its recovered
    // state.
    const life = kind === "begin" ? this.#life : epoch;
    emit({ kind: "appended", life, epoch: life, ...batch });
    emit({ kind: "durable", life, position });
  }

  #entryAt(position: number): {
    readonly kind: string;
    readonly epoch: number;
    readonly batch: LoggedBatch;
  } {
    const bytes = this.#options.memory.entries.get(position) as Uint8Array;
    const { kind, epoch, payload } = decodeLogEntry(bytes, position);
    const records = kind === "records" ? decodeRecords(payload.slice()) : [];
    return { kind, epoch, batch: { position, records, hash: hash("sha1", bytes) } };
  }

  /** Called when a server has become leader and has not acted yet. `tables` is the state that it has read. */
  led(epoch: number, tables: Tables): void {
    // Another server has already taken over, so the log will reject all appends from this server.
    if (epoch !== this.#epoch) {
      this.#options.seen("cluster: a server started to lead after it had been replaced");
      return;
    }
    this.#life = epoch;
    const { memory, emit } = this.#options;
    const batches: LoggedBatch[] = [];
    for (let position = memory.first; position <= memory.last; position++)
      batches.push(this.#entryAt(position).batch);
    const checkpointPosition = positionOf(this.#checkpoint);
    emit({ kind: "recovered", life: epoch, epoch, checkpointPosition, batches, tables });
  }

  /** Processes a message between a server and a handler. */
  follows(effect: Effect): void {
    const { emit, seen } = this.#options;
    if (effect.kind !== "received")
      this.acts(effect.life, `${effect.kind} of ${effect.invocation}#${effect.attempt}`);
    if (effect.life === this.#life) emit(effect);
    else if (effect.kind !== "received") seen("cluster: a replaced leader sent a message to a handler");
  }

  /**
   * Called when the leader of an epoch does something that is visible to handlers. Reports a violation if that leader was
   * replaced too long ago.
   */
  acts(life: number, what: string): void {
    const { fail, now } = this.#options;
    const replacedMs = now() - (this.#replacedAt.get(life) ?? Number.POSITIVE_INFINITY);
    if (replacedMs > REPLACED_MS_MAX)
      fail(
        new Error(`LOG-9: ${what} by the leader of epoch ${life}, which was replaced ${replacedMs} ms ago`),
      );
  }
}

/** Returns the position in a shared checkpoint's name. The names sort by position. */
function positionOf(name: string): number {
  return Number(/\d+/.exec(name)?.[0] ?? 0);
}
