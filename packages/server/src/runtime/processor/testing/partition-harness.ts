/** A partition processor for tests. The test controls its log, store, clock and invoker. */

import {
  decodeRecords,
  defaultApplySettings,
  type Effect,
  type LogRecord,
  type ApplyOutcome,
  type RecordBody,
} from "@holdfast/engine";
import { joinByteParts } from "@holdfast/engine/byte-parts";
import { encodeMessage, MessageType, type EndpointManifest } from "@holdfast/protocol";
import {
  type AppendOutcome,
  type LogBatch,
  type BatchToAppend,
  type PartitionLog,
  MemoryLogData,
  MemoryLog,
  MemoryStore,
  MemoryStoreData,
  type CheckpointStore,
  type RowWrite,
} from "@holdfast/storage";

import { VirtualClock } from "../../../base/virtual-clock.ts";
import { checkpointDefaults } from "../checkpointer.ts";
import { type PartitionProcessorOptions, PartitionProcessor } from "../processor.ts";

export const START_TIME = 1_900_000_000_000;

/** Waits for `count` event-loop ticks. */
export async function waitTicks(count = 4): Promise<void> {
  for (let turn = 0; turn < count; turn++) {
    await new Promise((resolve) => {
      setImmediate(resolve);
    });
  }
}

export function registration(
  id: string,
  url: string,
  manifest: EndpointManifest,
): Extract<RecordBody, { readonly kind: "register-deployment" }> {
  const rest = { metadata: {}, headers: {}, force: false, breaking: false, dryRun: false };
  return { kind: "register-deployment", id, url, manifest, ...rest };
}

/** A memory log whose appends wait until the test releases them or makes them fail. */
export class StagedLog implements PartitionLog {
  readonly memory: MemoryLogData;
  readonly appended: LogBatch[] = [];
  /** True if other processes may take over the log. */
  isShared = false;
  /** While set, appends wait for `release`. */
  isHeld = false;
  /** Overrides the outcome of the append at a position. */
  verdict: ((position: number) => AppendOutcome | Error | undefined) | undefined;
  trimError: Error | undefined;
  /** Reports a log failure that was not caused by an append. */
  tellFailure: (reason: Error) => void = () => {};
  readonly #log: MemoryLog;
  #held: Array<() => void> = [];

  private constructor(log: MemoryLog, memory: MemoryLogData) {
    this.#log = log;
    this.memory = memory;
  }

  static async open(memory = new MemoryLogData()): Promise<StagedLog> {
    const staged: { log?: StagedLog } = {};
    const defer = (run: () => void): void => {
      if (staged.log?.isHeld === true) staged.log.#held.push(run);
      else queueMicrotask(run);
    };
    staged.log = new StagedLog(await MemoryLog.open({ memory, defer }), memory);
    return staged.log;
  }

  get epoch(): number {
    return this.#log.epoch;
  }

  tail(): number {
    return this.#log.tail();
  }

  head(): number {
    return this.#log.head();
  }

  append(batch: BatchToAppend, expectedTail: number): Promise<AppendOutcome> {
    const decided = this.verdict?.(batch.position);
    if (decided instanceof Error) return Promise.reject(decided);
    if (decided !== undefined) return Promise.resolve(decided);
    // Copy the payload, because the caller reuses the bytes once the append has resolved.
    this.appended.push({ ...batch, payload: joinByteParts(batch.payload).slice() });
    return this.#log.append(batch, expectedTail);
  }

  /** Makes all appends so far durable. Later appends are held again while `isHeld` is set. */
  release(): void {
    for (const run of this.#held.splice(0)) run();
  }

  /** Like `release`, but also stops holding later appends. */
  resume(): void {
    this.isHeld = false;
    this.release();
  }

  read(from: number): AsyncIterable<LogBatch> {
    return this.#log.read(from);
  }

  onFailed(listener: (reason: Error) => void): void {
    this.tellFailure = listener;
  }

  trim(upTo: number): Promise<void> {
    return this.trimError === undefined ? this.#log.trim(upTo) : Promise.reject(this.trimError);
  }

  close(): Promise<void> {
    return this.#log.close();
  }

  /** Decodes all durable records. */
  async records(): Promise<LogRecord[]> {
    const records: LogRecord[] = [];
    for await (const { payload } of this.#log.read(this.head())) records.push(...decodeRecords(payload));
    return records;
  }
}

/** A memory store whose commits can be made to fail. */
export async function failingStore(
  memory: MemoryStoreData,
  failures: { left: number },
): Promise<CheckpointStore> {
  const store = await MemoryStore.open({ memory });
  const { commit } = store;
  store.commit = (writes: Iterable<RowWrite>, position: number): Promise<void> => {
    if (failures.left === 0) return commit.call(store, writes, position);
    failures.left -= 1;
    return Promise.reject(new Error("no space left on the device"));
  };
  return store;
}

/** A memory store whose commits can be made to wait for `release`, or to fail. */
export async function slowStore(
  memory: MemoryStoreData,
): Promise<{ readonly store: CheckpointStore; hold(): void; release(failure?: Error): void }> {
  const store = await MemoryStore.open({ memory });
  const { commit } = store;
  let gate = Promise.withResolvers<void>();
  gate.resolve();
  store.commit = async (writes: Iterable<RowWrite>, position: number): Promise<void> => {
    await gate.promise;
    await commit.call(store, writes, position);
  };
  return {
    store,
    hold() {
      gate = Promise.withResolvers();
    },
    release(failure) {
      if (failure === undefined) gate.resolve();
      else gate.reject(failure);
    },
  };
}

export const harnessManifest: EndpointManifest = {
  wires: ["in-process"],
  sdk: "harness",
  runtime: "harness",
  services: [
    { name: "greeter", kind: "service", handlers: [{ name: "greet", kind: "plain" }] },
    { name: "counter", kind: "object", handlers: [{ name: "add", kind: "exclusive" }] },
  ],
};

export type HarnessOptions = Partial<PartitionProcessorOptions> & {
  readonly logMemory?: MemoryLogData;
  readonly storeMemory?: MemoryStoreData;
  /** Runs while the partition is starting. */
  readonly whileStarting?: (harness: PartitionHarness) => Promise<void>;
};

export class PartitionHarness {
  clock!: VirtualClock;
  log!: StagedLog;
  storeMemory!: MemoryStoreData;
  processor!: PartitionProcessor;
  /** Effects for the invoker, in the order they were performed. */
  readonly performed: Effect[] = [];
  readonly failures: Error[] = [];
  readonly warnings: string[] = [];
  /** Runs when the processor calls `flush`. */
  onFlush: () => void = () => {};

  #nextId = 1;

  /** Recovers a partition and starts it, with the harness's deployment registered. */
  static async open(options: HarnessOptions = {}): Promise<PartitionHarness> {
    const harness = new PartitionHarness();
    harness.clock = (options.clock as VirtualClock | undefined) ?? new VirtualClock(START_TIME);
    harness.log = await StagedLog.open(options.logMemory);
    harness.storeMemory = options.storeMemory ?? new MemoryStoreData();
    harness.processor = await PartitionProcessor.recover({
      clock: harness.clock,
      log: harness.log,
      store: await MemoryStore.open({ memory: harness.storeMemory }),
      settings: defaultApplySettings,
      checkpoints: checkpointDefaults,
      batchBytesMax: 1024 * 1024,
      pendingBytesMax: 64 * 1024 * 1024,
      logSlowAfterMs: 2_000,
      afterCrash: { crashesMax: 20, holdMs: 30_000 },
      onFailed: (reason) => harness.failures.push(reason),
      onWarning: (message) => harness.warnings.push(message),
      ...options,
    });
    await harness.#start(options);
    return harness;
  }

  async #start({ whileStarting, afterCrash }: HarnessOptions): Promise<void> {
    const wasCrash = afterCrash !== undefined;
    await this.processor.propose(registration("dp_harness", "in-process:harness", harnessManifest));
    const started = this.processor.start(
      {
        perform: (effect) => this.performed.push(effect),
        flush: () => this.onFlush(),
        send: () => {},
      },
      wasCrash,
    );
    await whileStarting?.(this);
    await started;
    this.log.appended.length = 0;
  }

  /** Abandons the partition and opens a new one from the durable state. */
  reopen(options: HarnessOptions = {}): Promise<PartitionHarness> {
    this.processor.abandon();
    const { clock, log, storeMemory } = this;
    return PartitionHarness.open({ clock, logMemory: log.memory, storeMemory, ...options });
  }

  status(id: string): string | undefined {
    return this.processor.tables.invocations.get(id)?.status;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.processor.close();
  }

  /** Returns the record for a new invocation of `greeter/greet` or `counter/<key>/add`. */
  invoke(
    options: { readonly startAt?: number; readonly key?: string; readonly bytes?: number } = {},
  ): RecordBody & {
    readonly id: string;
  } {
    const { startAt = 0, key = "", bytes = 0 } = options;
    const id = `inv_${String(this.#nextId++).padStart(6, "0")}`;
    return {
      kind: "invoke",
      id,
      target:
        key === ""
          ? { service: "greeter", handler: "greet", key, kind: "plain" }
          : { service: "counter", handler: "add", key, kind: "exclusive" },
      input: encodeMessage({ type: MessageType.Input, headers: [], value: new Uint8Array(bytes) }),
      inputHash: 0,
      idempotencyKey: undefined,
      startAt,
      source: { kind: "ingress", id: "" },
    };
  }

  /** Returns a record that completes an attempt successfully. */
  end(id: string, attempt = 1): RecordBody {
    const end = { type: MessageType.End } as const;
    const message = { type: end.type, body: encodeMessage(end), message: end };
    return { kind: "attempt-messages", id, attempt, messages: [message], childIds: [] };
  }

  /** Proposes the records and adds their outcomes to `into` in order of arrival. */
  propose(bodies: readonly RecordBody[], into: ApplyOutcome[] = []): ApplyOutcome[] {
    for (const body of bodies) this.processor.submitFromOutside(body, (outcome) => into.push(outcome));
    return into;
  }

  /** Advances the clock and fires the timers that become due. */
  async advance(ms: number): Promise<void> {
    const until = this.clock.now() + ms;
    await waitTicks();
    while (this.clock.step(until)) await waitTicks();
  }
}
