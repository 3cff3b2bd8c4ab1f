/**
 * What a shared log's system has stored, as events for the invariants. It is what counts, whatever the servers believe. A life is the epoch in
 * which a server leads.
 *
 * A server that was replaced does not know that yet. What it still tells handlers follows from records of its own epoch, and newer attempts make
 * it void. It may do so only for a moment: LOG-9.
 */

import { hash } from "node:crypto";

import { decodeRecords, type Tables } from "@holdfast/engine";
import { decodeEntry, type EntryMemory } from "@holdfast/server/internals";

import type { Effect, LoggedBatch, WorldEvent } from "../../invariants/world-event.ts";
import type { WorldMarker } from "../world-markers.ts";

/** An append counts as confirmed if a look for it takes less than this, and another server may lead by then. Longest time, ms. */
const REPLACED_MS_MAX = 3_000;
/** The log is trimmed only behind the older of so many checkpoints. */
const CHECKPOINTS_KEPT = 2;

export type SharedHistoryOptions = {
  readonly memory: EntryMemory;
  readonly emit: (event: WorldEvent) => void;
  /** A promise was broken. */
  readonly fail: (error: Error) => void;
  readonly seen: (marker: WorldMarker) => void;
  /** Virtual time, ms. */
  readonly now: () => number;
};

export class SharedHistory {
  readonly #options: SharedHistoryOptions;
  #seen = 0;
  /** Of the newest entry `begin`, and of the leader that has begun to act. */
  #epoch = 0;
  #life = 0;
  /** When the leader of an epoch was replaced. */
  readonly #replacedAt = new Map<number, number>();
  /** Name of the one behind which the log may be trimmed. */
  #checkpoint = "";
  #trimmed = 0;

  constructor(options: SharedHistoryOptions) {
    this.#options = options;
  }

  get epoch(): number {
    return this.#epoch;
  }

  /** Call it whenever something may have changed. */
  look(): void {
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
    // Nothing is recorded by the one who begins, until it has said what it found.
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
    const { kind, epoch, payload } = decodeEntry(bytes, position);
    const records = kind === "records" ? decodeRecords(payload.slice()) : [];
    return { kind, epoch, batch: { position, records, hash: hash("sha1", bytes) } };
  }

  /** A server leads, and has done nothing yet. `tables`: what it has read. */
  led(epoch: number, tables: Tables): void {
    // Another one was faster, and whatever this one does is refused.
    if (epoch !== this.#epoch) {
      this.#options.seen("cluster: a server learned that it leads when another one did");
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

  /** What a server and a handler tell each other. */
  follows(effect: Effect): void {
    const { emit, seen } = this.#options;
    if (effect.kind !== "received")
      this.acts(effect.life, `${effect.kind} of ${effect.invocation}#${effect.attempt}`);
    if (effect.life === this.#life) emit(effect);
    else if (effect.kind !== "received") seen("cluster: a replaced leader still told a handler something");
  }

  /** The leader of an epoch does something that reaches handlers. */
  acts(life: number, what: string): void {
    const { fail, now } = this.#options;
    const replacedMs = now() - (this.#replacedAt.get(life) ?? Number.POSITIVE_INFINITY);
    if (replacedMs > REPLACED_MS_MAX)
      fail(
        new Error(`LOG-9: ${what} by the leader of epoch ${life}, which was replaced ${replacedMs} ms ago`),
      );
  }
}

/** Of a shared checkpoint. Their names sort by it. */
function positionOf(name: string): number {
  return Number(/\d+/.exec(name)?.[0] ?? 0);
}
