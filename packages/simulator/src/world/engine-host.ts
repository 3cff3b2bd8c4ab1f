/** A machine with its own disk, which runs one engine process at a time and restarts it. Each partition has its own host. */

import type { LogRecord } from "@holdfast/engine";
import { LogCorruptError, MemoryStoreData } from "@holdfast/storage";

import { FaultDisk, type InjectedFault } from "../../../storage/src/log/testing/fault-disk.ts";
import type { WorldEvent } from "../invariants/world-event.ts";
import type { EngineMachine } from "./engine-machine.ts";
import { EngineProcess } from "./engine-process.ts";
import type { Fault } from "./plan.ts";
import { DRAIN_MS } from "./tuning.ts";
import type { WorldMarker } from "./world-markers.ts";

/** The minimum delay before a process that failed to start is started again, in milliseconds. */
const START_AGAIN_MS = 5_000;
/** The frame alignment in bytes. It must match the log's. */
const FRAME_ALIGNMENT = 512;
/** The probability that a sector being written during a power cut contains neither its old nor its new data. */
const GARBAGE = 0.1;
export const LOG_DIRECTORY = "/data/log";

/** The errors with which a process may exit after a disk fault, and the faults that cause each one. */
const ENDS: ReadonlyArray<{ readonly text: RegExp; readonly faults: readonly InjectedFault[] }> = [
  { text: /STOPPED/, faults: ["stop"] },
  { text: /EIO/, faults: ["sync", "read"] },
  { text: /EMFILE/, faults: ["open"] },
  { text: /ENOSPC|disk is full/, faults: ["full"] },
];

/** Bit rot in a file: the bits that differ from what was written. */
type Rot = { readonly path: string; readonly offset: number; readonly masks: readonly number[] };

export type HostOptions = Omit<EngineMachine, "disk" | "storeMemory" | "latency"> & {
  /** Returns the latencies of an incarnation. */
  readonly latency: (life: number) => EngineMachine["latency"];
  readonly emit: (event: WorldEvent) => void;
  readonly fail: (error: unknown) => void;
  readonly seen: (marker: WorldMarker) => void;
};

export class EngineHost {
  readonly disk: FaultDisk;
  /** The kind of crash that a disk fault triggers, and the downtime that follows, in milliseconds. */
  crashHow: "kill" | "power" = "kill";
  downMs = 1;
  readonly #options: HostOptions;
  readonly #storeMemory = new MemoryStoreData();
  /** The records of each batch in the log. Kept only if the partition can grow. */
  readonly #batches = new Map<number, readonly LogRecord[]>();
  /** The position of the last batch that the log has acknowledged or recovered. */
  durablePosition = 0;
  hasStarted = false;
  #isRetired = false;
  readonly #rot: Rot[] = [];
  #process: EngineProcess | undefined;
  #lives = 0;
  /** The counts of disk faults that were injected before the current process started. */
  #injectedBefore: ReadonlyMap<InjectedFault, number> = new Map();

  constructor(options: HostOptions) {
    const { random, tuning } = options;
    this.#options = options;
    const disk = random.fork("disk");
    this.disk = new FaultDisk({
      random: () => disk.below(2 ** 32) / 2 ** 32,
      sectorBytes: tuning.sectorBytes,
    });
    this.disk.writeBytesMax = tuning.writeBytesMax;
  }

  /** Undefined between a crash and the next start. */
  get process(): EngineProcess | undefined {
    return this.#process;
  }

  machine(): EngineMachine {
    const latency = this.#options.latency(this.#lives);
    return { ...this.#options, disk: this.disk, storeMemory: this.#storeMemory, latency };
  }

  /** Returns the durable records after a position. A batch that was not acknowledged counts as lost. */
  *recordsAfter(position: number): Generator<LogRecord, void, void> {
    for (let next = position + 1; next <= this.durablePosition; next++) yield* this.#batches.get(next) ?? [];
  }

  #follow(event: WorldEvent): void {
    if (event.kind === "appended") this.#batches.set(event.position, event.records);
    if (event.kind === "durable") this.durablePosition = event.position;
    if (event.kind !== "recovered") return;
    for (const { position, records } of event.batches) this.#batches.set(position, records);
    this.durablePosition = event.batches.at(-1)?.position ?? event.checkpointPosition;
  }

  /** Ends the process, and never starts another one. */
  retire(): void {
    this.#isRetired = true;
    this.crashEngine("kill", 0);
  }

  start(): void {
    if (this.#isRetired) return;
    this.#lives += 1;
    this.#injectedBefore = new Map(this.disk.injected);
    const process = new EngineProcess(this.machine(), this.#lives, {
      emit: (event) => {
        if (this.#options.tuning.partitions?.initial !== undefined) this.#follow(event);
        this.#options.emit(event);
      },
      opened: (report) => {
        if (report.tornTail !== undefined) this.#options.seen("log: a torn tail was truncated");
        if (report.rewrittenBatches > 0) this.#options.seen("log: batches not proven durable were rewritten");
      },
      recovered: () => {
        this.hasStarted = true;
        this.#repairQuietRot();
      },
      ended: (ended, reason) => this.#engineEnded(ended, reason),
      defect: (error) => this.#options.fail(error),
    });
    this.#process = process;
    process.start();
  }

  /**
   * Handles an engine process that failed on its own. A real server would exit with the error, and its supervisor would
   * restart it.
   */
  #engineEnded(process: EngineProcess, reason: Error): void {
    // The log reports a read error as corruption, but the data is intact and can be read after a restart.
    if (reason instanceof LogCorruptError && reason.message.includes("the disk cannot read it")) {
      this.crashEngine("kill", START_AGAIN_MS);
    } else if (reason instanceof LogCorruptError) {
      if (this.#rot.length === 0) {
        this.#options.fail(
          new Error(`LOG-8: the log reported corruption, but none was injected: ${reason.message}`),
        );
        return;
      }
      this.#options.seen("log: corruption was detected and prevented startup");
      this.#restoreRotten();
      this.crashEngine("kill", START_AGAIN_MS);
    } else if (this.#isExpected(reason)) {
      this.#noteEnd(reason, process);
      const how = reason.message.includes("STOPPED") ? this.crashHow : "kill";
      const couldStart = process.engine !== undefined;
      this.crashEngine(how, couldStart ? this.downMs : Math.max(START_AGAIN_MS, this.downMs));
    } else {
      this.#options.fail(
        new Error(`Engine incarnation ${process.life} exited unexpectedly: ${reason.message}`, {
          cause: reason,
        }),
      );
    }
  }

  /** Returns true if the error is explained by a fault that was injected into this particular process. */
  #isExpected({ message }: Error): boolean {
    const { injected } = this.disk;
    return ENDS.some(
      ({ text, faults }) =>
        text.test(message) &&
        faults.some((fault) => (injected.get(fault) ?? 0) > (this.#injectedBefore.get(fault) ?? 0)),
    );
  }

  #noteEnd({ message }: Error, process: EngineProcess): void {
    if (message.includes("STOPPED")) this.#options.seen("log: the machine stopped during a disk operation");
    if (message.includes("EIO") && process.engine !== undefined)
      this.#options.seen("log: a failed sync terminated the process");
    if (/ENOSPC|disk is full/.test(message) && process.engine === undefined)
      this.#options.seen("log: not enough disk space to start");
  }

  /** Crashes the engine process, if there is one, and starts a new one after `downMs`. */
  crashEngine(how: "kill" | "power", downMs: number): void {
    const process = this.#process;
    if (process === undefined) return;
    this.#process = undefined;
    if (process.isCommitting) this.#options.seen("store: a checkpoint was lost in a crash");
    process.lifetime.end();
    this.#options.network.processEnded(process.lifetime, how === "power");
    // Produce garbage only with 512-byte sectors. Frames start at multiples of 512, so a larger sector can also hold
    // acknowledged frames, and the log assumes that such a sector is written atomically.
    const garbage = this.#options.tuning.sectorBytes === FRAME_ALIGNMENT ? GARBAGE : 0;
    if (how === "power") this.disk.cutPower({ garbage });
    else this.disk.killProcess();
    this.#options.emit({ kind: "crashed", life: process.life, how });
    this.#options.scheduler.after(downMs, () => {
      this.start();
    });
  }

  /** Closes the engine as on SIGTERM. A supervisor kills the process if that takes too long. */
  stopEngine(downMs: number): boolean {
    const process = this.#process;
    if (process?.engine === undefined || process.lifetime.isFrozen) return false;
    const end = (): void => {
      if (this.#process === process) this.crashEngine("kill", downMs);
    };
    this.#options.scheduler.after(2 * DRAIN_MS, end);
    void process.engine.close().then(() => process.lifetime.after(0, end));
    return true;
  }

  /**
   * Corrupts part of a log segment that is provably durable, because it is followed by another segment or is sealed. Returns
   * false if there is no such segment.
   */
  rot(where: number, what: (Fault & { readonly kind: "rot" })["what"]): boolean {
    if (this.#process === undefined || this.#rot.length > 0) return false;
    const segments = this.disk
      .list(LOG_DIRECTORY)
      .filter((name) => name.endsWith(".segment"))
      .sort();
    const vouched = this.#process.isLogSealed ? segments : segments.slice(0, -1);
    const name = vouched[where % Math.max(1, vouched.length)];
    if (name === undefined) return false;
    const path = `${LOG_DIRECTORY}/${name}`;
    // Corrupt only the written part. Segments are filled with zeros in advance, and most of the file has not been written
    // yet.
    const contents = this.disk.contents(path);
    const written = contents.subarray(0, contents.findLastIndex((byte) => byte !== 0) + 1);
    if (written.length === 0) return false;
    const rot = { path, ...rotIn(written, where, what) };
    if (rot.masks.every((mask) => mask === 0)) return false;
    this.#rot.push(rot);
    this.#flip(rot);
    this.crashEngine("kill", 1);
    return true;
  }

  /** Flips the bits. Applying it twice restores the original data. */
  #flip({ path, offset, masks }: Rot): void {
    for (const [index, mask] of masks.entries()) this.disk.corrupt(path, offset + index, mask);
  }

  /** Restores the corrupted bytes, as an operator would from a copy. */
  #restoreRotten(): void {
    for (const rot of this.#rot.splice(0)) this.#flip(rot);
  }

  /**
   * Repairs injected corruption that recovery did not notice, because it is in a part of the log that recovery does not
   * read. The repair ensures that this corruption is not mistaken for the cause of a later error.
   */
  #repairQuietRot(): void {
    for (const rot of this.#rot.splice(0)) {
      const stillThere = this.disk.list(LOG_DIRECTORY).some((name) => rot.path.endsWith(`/${name}`));
      if (stillThere) this.#flip(rot);
    }
  }
}

/** Returns the corruption to apply to a file, as an offset and one bit mask per byte. */
function rotIn(
  written: Uint8Array,
  where: number,
  what: (Fault & { readonly kind: "rot" })["what"],
): Omit<Rot, "path"> {
  if (typeof what !== "string") {
    const offset = where % written.length;
    return { offset, masks: what.slice(0, written.length - offset) };
  }
  const sectors = Math.ceil(written.length / FRAME_ALIGNMENT);
  const sector = where % sectors;
  const sectorOf = (number: number): Uint8Array =>
    written.subarray(number * FRAME_ALIGNMENT, (number + 1) * FRAME_ALIGNMENT);
  // A stale sector contains zeros, because segments are zero-filled. A misdirected write contains the data of a neighboring
  // sector.
  const instead = what === "stale" ? new Uint8Array(0) : sectorOf((sector + 1) % sectors);
  const masks = Array.from(sectorOf(sector), (byte, index) => byte ^ (instead[index] ?? 0));
  return { offset: sector * FRAME_ALIGNMENT, masks };
}
