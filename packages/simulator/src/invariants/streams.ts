/**
 * Checks streams from their readers' point of view.
 *
 * - STR-1: A reader receives only durable entries, in order and at most once, across all of its connections.
 * - STR-2: When an invocation ends, a reader has kept exactly the output that the journal shows, plus the start of the
 *   output of steps that a cancellation interrupted.
 * - STR-3: A reader receives the end of every writer, unless retention has overtaken it.
 */

import { defaultApplySettings, isCancelSignal, streamKey, type StreamPageEntry } from "@holdfast/engine";
import { decodeValue, MessageType, type StreamEvent } from "@holdfast/protocol";

import { BRIEF_STREAM, type StreamedResult } from "../programs/interpret-streams.ts";
import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

/** A stream can be removed and created again, so a position includes the creation time. */
type Position = readonly [createdAt: number, offset: number];

/** An invocation that has written to a stream, and the position before its first entry. */
type Writer = { readonly account: InvocationHistory | undefined; readonly start: Position };

type Stream = {
  /** All durable entries, by the creation time of the stream. */
  readonly entries: Map<number, Array<StreamPageEntry & { readonly of: Writer }>>;
  readonly inFlight: Map<string, Writer>;
  readonly ended: Writer[];
};

type Execution = {
  readonly items: unknown[];
  state: "open" | "recorded" | "stopped" | "withdrawn" | "failed";
};

type Reader = {
  readonly stream: string;
  readonly invocationId: string | undefined;
  /** The position from which the reader must receive everything. Undefined after the reader was rejected. */
  start: Position | undefined;
  last: Position;
  /** The output of each invocation, by execution. The items that were written outside steps are under 0. */
  readonly outputs: Map<string, Map<number, Execution>>;
  readonly ended: Set<InvocationHistory | undefined>;
};

export class StreamMonitor implements Monitor {
  readonly ids = ["STR-1", "STR-2", "STR-3"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #streams = new Map<string, Stream>();
  readonly #readers = new Map<number, Reader>();
  /** The latest time on any clock of the run. */
  #latest = 0;

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  #stream(key: string): Stream {
    const stream = this.#streams.get(key) ?? { entries: new Map(), inFlight: new Map(), ended: [] };
    this.#streams.set(key, stream);
    return stream;
  }

  follow({ effects }: AppliedRecord): void {
    const { sequences } = this.#durable.tables;
    for (const effect of effects) {
      const row = effect.kind === "stream-written" ? sequences.streams.get(effect.key) : undefined;
      if (effect.kind !== "stream-written" || row === undefined) continue;
      const { entries: all, inFlight, ended } = this.#stream(effect.key);
      const entries = all.get(row.createdAt) ?? [];
      all.set(row.createdAt, entries);
      while (entries.length < row.next) {
        for (const entry of sequences.read(row, entries.length, row.next)) {
          const start = [row.createdAt, entries.length] as const;
          const of = inFlight.get(entry.writer) ?? { account: this.#durable.account(entry.writer), start };
          entries.push({ ...entry, of });
          inFlight.set(entry.writer, of);
          if (!["succeeded", "failed", "cancelled"].includes(entry.kind)) continue;
          inFlight.delete(entry.writer);
          ended.push(of);
        }
      }
    }
  }

  observe(event: WorldEvent, at: number): void {
    this.#latest = Math.max(this.#latest, at, this.#durable.tables.meta.now);
    if (event.kind === "reader-opened") this.#open(event);
    if (event.kind === "reader-rejected") this.#reject(event);
    if (event.kind === "reader-received") this.#receive(event);
  }

  #open({ reader, stream, invocationId, after, position }: EventOf<"reader-opened">): void {
    const [createdAt, offset] = positionOf(after ?? position);
    if (after !== undefined && createdAt !== 0) return;
    // A reader that has no position yet owes nothing to the streams that were removed before it connected.
    const now = positionOf(position);
    const removed = [...this.#stream(streamKey({ name: stream })).entries.keys()];
    const start: Position = now[0] === 0 ? [Math.max(0, ...removed) + 1, 0] : [now[0], offset];
    this.#readers.set(reader, {
      stream,
      invocationId,
      start,
      last: [0, 0],
      outputs: new Map(),
      ended: new Set(),
    });
  }

  #reject({ reader, stream, code }: EventOf<"reader-rejected">): void {
    if (code === "stream-trimmed") this.#requireRetention(reader, stream);
    const known = this.#readers.get(reader);
    if (known !== undefined) known.start = undefined;
  }

  #requireRetention(reader: number, name: string): void {
    const [createdAt = Infinity] = this.#stream(streamKey({ name })).entries.keys();
    this.#checker.holds(
      "STR-3",
      name === BRIEF_STREAM || this.#latest >= createdAt + defaultApplySettings.streamRetentionMs,
      () =>
        `reader ${reader} was told that ${name} was trimmed, but all of its entries are within their retention`,
    );
  }

  #receive({ reader: number, event }: EventOf<"reader-received">): void {
    const reader = this.#readers.get(number);
    if (reader === undefined) throw new Error(`Reader ${number} received an event before it connected`);
    if (event.type === "trimmed") {
      this.#requireRetention(number, reader.stream);
      reader.start = positionOf(event.id);
      return;
    }
    const output = reader.outputs.get(event.invocationId) ?? new Map<number, Execution>();
    reader.outputs.set(event.invocationId, output);
    const isFollowed = event.type === "end" && reader.invocationId !== undefined;
    const writer = isFollowed ? undefined : this.#requireDurable(number, reader, event);
    if (event.type !== "end") {
      const execution = output.get(event.execution ?? 0) ?? { items: [], state: "open" };
      output.set(event.execution ?? 0, execution);
      if (event.type === "item") execution.items.push(event.value);
      else execution.state = event.type;
      return;
    }
    const account = writer === undefined ? this.#durable.account(event.invocationId) : writer.account;
    this.#checker.holds(
      "STR-1",
      account?.outcome !== undefined &&
        (account.outcome.result.kind === "failure") === (event.outcome !== "succeeded"),
      () =>
        `reader ${number} was told that ${event.invocationId} has ${event.outcome}, which is not its durable outcome`,
    );
    reader.outputs.delete(event.invocationId);
    reader.ended.add(account);
    const start = writer?.start ?? this.#startOf(reader, account);
    if (start === undefined || owes(reader, start)) this.#checkKept(number, reader.stream, account, output);
  }

  #startOf({ stream }: Reader, account: InvocationHistory): Position | undefined {
    return this.#stream(streamKey({ name: stream })).ended.find((each) => each.account === account)?.start;
  }

  #requireDurable(number: number, reader: Reader, event: Exclude<StreamEvent, { type: "trimmed" }>): Writer {
    const position = positionOf(event.id);
    const entry = this.#stream(streamKey({ name: reader.stream })).entries.get(position[0])?.[
      position[1] - 1
    ];
    const what = (): string =>
      `reader ${number} of ${reader.stream} received ${JSON.stringify(event).slice(0, 200)}`;
    this.#checker.holds(
      "STR-1",
      entry?.writer === event.invocationId &&
        entry.kind === (event.type === "end" ? event.outcome : event.type) &&
        (event.type !== "item" || decodeValue(entry.value) === event.value),
      () => `${what()}, which is not durable`,
    );
    this.#checker.holds("STR-1", compare(reader.last, position) < 0, () => `${what()} again or out of order`);
    reader.last = position;
    return entry.of;
  }

  #checkKept(
    number: number,
    stream: string,
    account: InvocationHistory,
    output: Map<number, Execution>,
  ): void {
    const { direct, steps, isCancelled } = outputOf(account, stream);
    const executions = [...output].flatMap(([tag, execution]) => (tag === 0 ? [] : [execution]));
    const itemsOf = (state: Execution["state"]): unknown[][] =>
      executions.flatMap((each) => (each.state === state ? [each.items] : []));
    const holds = (condition: boolean, problem: string): void =>
      this.#checker.holds(
        "STR-2",
        condition,
        () => `at the end of ${account.id}, reader ${number} of ${stream} ${problem}`,
      );
    const [kept, expected] = [
      describe(output.get(0)?.items ?? [], itemsOf("recorded")),
      describe(direct, steps),
    ];
    holds(kept === expected, `has kept ${kept}, but the journal has ${expected}`);
    holds(itemsOf("open").length === 0, "has items whose execution was never closed");
    const stopped = itemsOf("stopped");
    holds(isCancelled || stopped.length === 0, "has a stopped execution, but there was no cancellation");
    holds(stopped.every(isOneExecution), `has a stopped execution with the items ${describe([], stopped)}`);
  }

  atRest(): void {
    for (const [number, reader] of this.#readers) {
      const { invocationId, stream, start, ended } = reader;
      if (invocationId !== undefined) {
        this.#checker.holds(
          "STR-3",
          start === undefined || ended.size === 1,
          () => `reader ${number} never received the end of ${invocationId}`,
        );
        continue;
      }
      for (const writer of this.#stream(streamKey({ name: stream })).ended) {
        this.#checker.holds(
          "STR-3",
          !owes(reader, writer.start) || ended.has(writer.account),
          () => `reader ${number} of ${stream} never received the end of ${writer.account?.id}`,
        );
      }
    }
  }
}

function positionOf(id: string): Position {
  const [createdAt = "", offset] = id.split("-");
  return [Number.parseInt(createdAt, 36), Number(offset)];
}

function compare(a: Position, b: Position): number {
  return a[0] - b[0] || a[1] - b[1];
}

/** Returns true if the reader must receive everything from this position on. */
function owes({ start }: Reader, position: Position): boolean {
  return start !== undefined && compare(start, position) <= 0;
}

/** Returns the items that a journal shows for a stream: those of the handler, and those of each step that succeeded. */
function outputOf({ entries }: InvocationHistory, stream: string) {
  // A restart copies entries as attempt 0, and does not write their items again.
  const messages = entries.filter(({ attempt }) => attempt > 0).map(messageOf);
  const direct = messages.flatMap((message) =>
    message.type === MessageType.WriteStream && message.key === stream
      ? message.items.map((item) => decodeValue(item))
      : [],
  );
  const steps = messages.flatMap((message) => {
    if (message.type !== MessageType.RunCompletion || message.result.kind !== "value") return [];
    const result = decodeValue(message.result.value) as Partial<StreamedResult> | undefined;
    return result?.stream === stream ? [result.wrote ?? []] : [];
  });
  return { direct, steps, isCancelled: entries.some(isCancelSignal) };
}

/** Steps run concurrently, so their order is ignored. The padding of items is omitted. */
function describe(direct: readonly unknown[], steps: ReadonlyArray<readonly unknown[]>): string {
  const texts = steps.map((items) => `[${items.join()}]`.replaceAll(/x{9,}/g, ({ length }) => `x*${length}`));
  return `[${direct.join()}] and ${texts.sort().join() || "no steps"}`;
}

/** Returns true if the items are the first ones of a single execution. See `withOutput`. */
function isOneExecution(items: readonly unknown[]): boolean {
  const parts = items.map((item) => String(item).split(" "));
  return parts.every(([, index, execution], at) => index === String(at) && execution === parts[0]?.[2]);
}
