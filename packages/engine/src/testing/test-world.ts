/**
 * A partition whose log, checkpoint store, clock and timers are controlled by the test. Every change is one record, which is
 * encoded when it is applied. The test can therefore stop the partition at any time and recover it from the latest
 * checkpoint and the records after it. The recovered instance must equal the one that kept running.
 */
import {
  encodeMessage,
  pickFlowControl,
  MessageType,
  type FlowControl,
  type Queueing,
  type RestateProtocolSupport,
  type Result,
  type ServiceManifest,
} from "@holdfast/protocol";

import { assert, must } from "../assert.ts";
import { verifyTables } from "../check/check-tables.ts";
import { BinaryWriter } from "../codec/binary.ts";
import { journalChunkKey } from "../codec/journal-codec.ts";
import { decodeRecords, encodeRecord } from "../codec/record-codec.ts";
import type { Effect, ApplyOutcome } from "../effect.ts";
import { hashBytes } from "../hash.ts";
import type { DocumentChange, LogRecord, RecordBody } from "../log-record.ts";
import { isContinuationTimer } from "../rules/core/work-budget.ts";
import { latestWorkflowRun } from "../rules/journal/durable-promises.ts";
import { defaultApplySettings, type ApplySettings } from "../settings.ts";
import { StateMachine, type ApplyResult } from "../state-machine.ts";
import { Tables, timerDueAt } from "../tables/tables.ts";
import { Attempt } from "./attempt.ts";
import { differences, dumpTables, type Dump } from "./dump-tables.ts";
import { describeEffect, describeEntry, describeFields, describeOutcome } from "./format-values.ts";
import { bytesOf, endpoint, parseAddress, runId, type Address } from "./manifest-builders.ts";
import { MemoryRows } from "./memory-rows.ts";
import { StatusCounter } from "./status-counter.ts";

export type WorldOptions = {
  readonly settings?: Partial<ApplySettings>;
  readonly services?: readonly ServiceManifest[];
  /** Checks the tables and timers after each record. Defaults to true. Disable it in tests with many invocations. */
  readonly monitored?: boolean;
  /** Keeps every record, for `replayAll`. */
  readonly historic?: boolean;
  readonly watcher?: WorldWatcher;
};

/** Receives every record and its effects. */
export interface WorldWatcher {
  applied(record: LogRecord, applied: ApplyResult, tables: Tables): void;
}

export type InvokeOptions = FlowControl & {
  /** The invocation's id. By default it is generated, or derived from the target. */
  readonly as?: string;
  readonly input?: string;
  readonly idempotencyKey?: string;
  readonly delayMs?: number;
  readonly queueing?: Queueing;
};

export type RegisterOptions = {
  readonly id?: string;
  readonly url?: string;
  readonly force?: boolean;
  readonly breaking?: boolean;
  readonly dryRun?: boolean;
  /** Set if a Restate SDK serves the handlers. */
  readonly restate?: RestateProtocolSupport;
};

/** An encoded log record, and the outcome of applying it. */
type LoggedRecord = { readonly bytes: Uint8Array; readonly applied: string };

const EPOCH_START = 1_000_000;

export class World {
  /** The wall clock. A test may also set it back. */
  now = EPOCH_START;
  /** The largest number of row accesses in one record. A test may reset it. */
  touchedMax = 0;
  readonly #writer = new BinaryWriter();
  readonly #rows = new MemoryRows();
  #partition: StateMachine;
  #census: StatusCounter;
  readonly #isMonitored: boolean;
  readonly #watcher: WorldWatcher | undefined;
  /** Records since the newest committed checkpoint. */
  #log: LoggedRecord[] = [];
  /** Every record ever applied, if the test needs `replayAll`. */
  readonly #history: LoggedRecord[] | undefined;
  /** The number of log records that the checkpoint in progress covers. */
  #covered: number | undefined;
  #timers = new Set<string>();
  #made = 0;
  readonly #completionIds = new Map<string, number>();

  constructor(options: WorldOptions = {}) {
    this.#isMonitored = options.monitored ?? true;
    this.#watcher = options.watcher;
    const tables = new Tables(this.#rows);
    this.#census = new StatusCounter(tables);
    this.#partition = new StateMachine(tables, this.#census);
    if (options.historic ?? false) this.#history = [];
    const settings: ApplySettings = { ...defaultApplySettings, ...options.settings };
    this.apply({ kind: "engine-started", epoch: 1, settings });
    if (options.services !== undefined) this.register(options.services);
  }

  get tables(): Tables {
    return this.#partition.tables;
  }

  // -- records -------------------------------------------------------------------------------------------------------

  /** Appends a record to the log and applies it. */
  apply(body: RecordBody, documents?: readonly DocumentChange[]): ApplyResult {
    const record: LogRecord = { at: this.now, body, documents };
    encodeRecord(this.#writer, record);
    const bytes = this.#writer.take();
    const { touched } = this.tables;
    const applied = this.#partition.apply(record);
    this.touchedMax = Math.max(this.touchedMax, this.tables.touched - touched);
    const logged = { bytes, applied: describeApplied(applied) };
    this.#log.push(logged);
    this.#history?.push(logged);
    this.#forgetCompletionIds(record);
    if (body.kind === "timers-fired")
      for (const key of body.keys) if (!this.#isOfSchedule(key)) this.#timers.delete(key);
    if (body.kind === "schedules-due") for (const { timer } of body.ticks) this.#timers.delete(timer);
    for (const effect of applied.effects) this.#followTimers(effect);
    if (this.#isMonitored) this.#check();
    this.#watcher?.applied(record, applied, this.tables);
    return applied;
  }

  /** Checks that the tables are consistent, and that the effects have armed exactly the timers in the tables. */
  #check(): void {
    const { problems } = verifyTables(this.tables);
    assert(problems.length === 0, problems.map(describeFields).join("\n"));
    const stored = [...this.tables.timers.all()]
      .map(([key]) => key)
      .sort()
      .join();
    const armed = [...this.#timers].sort().join();
    assert(stored === armed, `the timers are ${stored}, and armed are ${armed}`);
  }

  /** Like `apply`, but asserts that the record is accepted. */
  must(body: RecordBody): ApplyOutcome & { readonly ok: true } {
    const { outcome } = this.apply(body);
    assert(outcome.ok, `${describeFields(body)}: ${describeOutcome(outcome)}`);
    return outcome;
  }

  register(services: readonly ServiceManifest[], options: RegisterOptions = {}): ApplyOutcome {
    const id = options.id ?? `dp${this.#count()}`;
    return this.apply({
      kind: "register-deployment",
      id,
      url: options.url ?? `http://${id}`,
      manifest: {
        ...endpoint(services),
        ...(options.restate === undefined ? {} : { restate: options.restate }),
      },
      metadata: {},
      headers: {},
      force: options.force ?? false,
      breaking: options.breaking ?? false,
      dryRun: options.dryRun ?? false,
    }).outcome;
  }

  /** Calls a handler as a client would. `address` is "service/handler" or "service/key/handler". Returns the invocation's id. */
  invoke(address: string, options: InvokeOptions = {}): string {
    const outcome = this.tryInvoke(address, options);
    assert(outcome.ok, `invoke ${address}: ${describeOutcome(outcome)}`);
    return must(outcome.detail?.id, "invoke answers with an id");
  }

  tryInvoke(address: string, options: InvokeOptions = {}): ApplyOutcome {
    const { input = "", delayMs = 0, idempotencyKey, as, queueing } = options;
    const target = { ...parseAddress(address), ...pickFlowControl(options) };
    const id = as ?? this.idOf(target, idempotencyKey);
    const kind = this.tables.service(target.service)?.handlers.get(target.handler)?.kind ?? "plain";
    const parameter = bytesOf(input);
    return this.apply({
      kind: "invoke",
      id,
      target: { ...target, kind },
      input: encodeMessage({ type: MessageType.Input, headers: [], value: parameter }),
      inputHash: hashBytes(parameter),
      idempotencyKey,
      startAt: delayMs === 0 ? 0 : this.now + delayMs,
      source: { kind: "ingress", id: "" },
      ...(queueing === undefined ? {} : { extras: { queueing } }),
    }).outcome;
  }

  /** Returns the id for a call. It is derived from the workflow key or idempotency key if there is one, and is new otherwise. */
  idOf(target: Address, idempotencyKey: string | undefined, parent = "i"): string {
    const { service, key, handler, scope } = target;
    const kind = this.tables.service(service)?.handlers.get(handler)?.kind;
    const within = scope === undefined ? "" : `${scope}:`;
    if (kind === "run") return latestWorkflowRun(this.tables, target)?.id ?? within + runId(service, key);
    if (idempotencyKey !== undefined) return `${within}ik:${service}/${key}/${handler}/${idempotencyKey}`;
    // Derive the id from the root caller only, because the whole call chain may be long.
    return `${parent.split(".")[0]}.${this.#count()}`;
  }

  #count(): number {
    this.#made += 1;
    return this.#made;
  }

  /** The journal of an invocation, one line for each entry. */
  journal(id: string): string[] {
    return this.tables.journal(must(this.tables.invocations.get(id), `invocation ${id}`)).map(describeEntry);
  }

  /** Returns the invocation's attempt with the given number, or its latest attempt by default. */
  attempt(id: string, number?: number): Attempt {
    const { attempt } = must(this.tables.invocations.get(id), `invocation ${id}`);
    return new Attempt(this, id, number ?? attempt);
  }

  /** Allocates the next completion id of an invocation, as its SDK would. */
  takeCompletionId(id: string): number {
    const next = (this.#completionIds.get(id) ?? 0) + 1;
    this.#completionIds.set(id, next);
    return next;
  }

  /** Makes a restarted invocation continue the completion ids of the invocation that it was restarted from. */
  continueCompletionIds(id: string, from: string): void {
    this.#completionIds.set(id, this.#completionIds.get(from) ?? 0);
  }

  /** Resets the completion ids of deleted invocations, so that a new invocation with the same id starts at 1. */
  #forgetCompletionIds({ body }: LogRecord): void {
    if (body.kind !== "purge" && body.kind !== "expire") return;
    for (const id of body.kind === "purge" ? [body.id] : body.ids) {
      if (this.tables.invocations.get(id) === undefined) this.#completionIds.delete(id);
    }
  }

  signal(id: string, to: number | string, value: string): ApplyOutcome {
    const result: Result = { kind: "value", value: bytesOf(value) };
    const index = typeof to === "number" ? to : undefined;
    const name = typeof to === "string" ? to : undefined;
    return this.apply({ kind: "signal", id, index, name, result, cause: "ingress" }).outcome;
  }

  lose(
    id: string,
    options: { readonly counted?: boolean; readonly pause?: boolean; readonly code?: string } = {},
  ): ApplyOutcome {
    const { attempt } = must(this.tables.invocations.get(id), `invocation ${id}`);
    return this.apply({
      kind: "attempt-lost",
      id,
      attempt,
      code: options.code ?? "connection-lost",
      message: "The connection was lost",
      counted: options.counted ?? false,
      pause: options.pause ?? false,
      retryDelayMs: -1,
    }).outcome;
  }

  // -- time ----------------------------------------------------------------------------------------------------------

  /** Advances the clock and fires each timer at its due time. Timers that are due together fire in one record. */
  advance(ms: number): void {
    const until = this.now + ms;
    for (let due = this.nextDue(); due !== undefined && due <= until; due = this.nextDue()) {
      this.now = Math.max(this.now, due);
      this.fireDue();
    }
    this.now = until;
  }

  /**
   * Returns true for a schedule's timer. Such a timer does not fire automatically, because the test must supply the
   * schedule's occurrences.
   */
  #isOfSchedule(key: string): boolean {
    return this.tables.timers.get(key)?.kind === "schedule";
  }

  nextDue(): number | undefined {
    const [first] = [...this.#timers].filter((key) => !this.#isOfSchedule(key)).sort();
    return first === undefined ? undefined : timerDueAt(first);
  }

  fireDue(): void {
    const keys = [...this.#timers].filter((key) => timerDueAt(key) <= this.now).sort();
    if (keys.length > 0) this.apply({ kind: "timers-fired", keys });
  }

  /** Runs all pending slices, without advancing the clock or firing other timers. */
  finishSlices(): void {
    for (;;) {
      const due = [...this.#timers].filter(
        (key) => timerDueAt(key) <= Math.max(this.now, this.tables.meta.now),
      );
      const keys = due.filter((key) => isContinuationTimer(must(this.tables.timers.get(key), key).kind));
      if (keys.length === 0) return;
      this.apply({ kind: "timers-fired", keys: keys.sort() });
    }
  }

  #followTimers(effect: Effect): void {
    if (effect.kind === "set-timer") this.#timers.add(effect.key);
    else if (effect.kind === "clear-timer") this.#timers.delete(effect.key);
  }

  // -- checkpoints and restarts --------------------------------------------------------------------------------------

  get isCheckpointing(): boolean {
    return this.#covered !== undefined;
  }

  beginCheckpoint(): void {
    assert(this.#covered === undefined, "one checkpoint at a time");
    this.#covered = this.#log.length;
    this.tables.freeze();
  }

  /** Encodes up to `limit` rows. Returns true when none are left. */
  encodeSlice(limit: number): boolean {
    return this.tables.encodeFrozen(limit);
  }

  /** Makes the checkpoint durable, and removes the records that it covers from the log. */
  commitCheckpoint(): void {
    while (!this.encodeSlice(1000)) continue;
    this.#rows.commit(this.tables.frozenWrites());
    this.#log = this.#log.slice(must(this.#covered, "a checkpoint is being taken"));
    this.#covered = undefined;
  }

  /**
   * Takes a complete checkpoint. The steps in `during` run between the freeze and the commit. One row is encoded before each
   * step.
   */
  checkpoint(during: ReadonlyArray<() => void> = []): void {
    this.beginCheckpoint();
    for (const step of during) {
      this.encodeSlice(1);
      step();
    }
    this.commitCheckpoint();
    this.thaw();
  }

  /** Evicts the stored rows, and asserts that they are unchanged when read back from the store. */
  thaw(): void {
    const before = dumpTables(this.tables);
    this.tables.thaw();
    this.#mustEqual(before, "what the checkpoint stored");
  }

  /** Simulates a process restart from durable data. An uncommitted checkpoint is lost. */
  restart(): void {
    const before = dumpTables(this.tables);
    this.#covered = undefined;
    this.#census.mustMatch(this.tables);
    const tables = new Tables(this.#rows);
    this.#census = new StatusCounter(tables);
    this.#partition = new StateMachine(tables, this.#census);
    replay(this.#partition, this.#log);
    this.#census.mustMatch(tables);
    this.#mustEqual(before, "the restarted partition");
    this.#reloadTimers();
  }

  /** Replays every record on an empty partition, and asserts that the result equals this partition. */
  replayAll(): void {
    this.#census.mustMatch(this.tables);
    const partition = new StateMachine(new Tables(new MemoryRows()));
    replay(partition, must(this.#history, "a historic world"));
    this.#mustEqual(
      dumpTables(partition.tables),
      "the partition, compared with a replay of all its records,",
    );
  }

  #mustEqual(before: Dump, what: string): void {
    const changed = differences(before, dumpTables(this.tables));
    assert(changed.length === 0, `${what} differs:\n${changed.map(describeFields).join("\n")}`);
  }

  #reloadTimers(): void {
    const keys = [...this.tables.timers.all()].map(([key]) => key);
    const lost = keys.filter((key) => !this.#timers.has(key));
    assert(lost.length === 0, `timers that no effect told of: ${lost.join(", ")}`);
    this.#timers = new Set(keys);
  }

  /** Takes a checkpoint, and checks that the store has no orphaned rows. */
  checkStore(): void {
    this.checkpoint();
    const referred = new Set<string>();
    for (const [id, row] of this.tables.invocations.all()) {
      for (const first of row.chunks) referred.add(journalChunkKey(id, first));
    }
    const stored = this.#rows.keys("journal");
    const orphans = stored.filter((key) => !referred.has(key));
    assert(orphans.length === 0, `journal chunks that belong to nothing: ${orphans.join(", ")}`);
    assert(
      stored.length === referred.size,
      `${referred.size} journal chunks are referred to, ${stored.length} stored`,
    );
  }
}

function describeApplied({ outcome, effects }: ApplyResult): string {
  return [describeOutcome(outcome), ...effects.map(describeEffect)].join("\n");
}

/** Applies records as recovery does. Each must have the same outcome as before. */
function replay(partition: StateMachine, log: readonly LoggedRecord[]): void {
  const payload = concatenate(log.map(({ bytes }) => bytes));
  for (const [index, record] of decodeRecords(payload).entries()) {
    const applied = describeApplied(partition.apply(record));
    const expected = log[index]?.applied;
    assert(applied === expected, `replayed record ${index} came to\n${applied}\ninstead of\n${expected}`);
  }
}

function concatenate(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
