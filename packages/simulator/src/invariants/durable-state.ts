/**
 * A second instance of the state machine that is fed only durable batches. It is equivalent to a replay of the whole log
 * from the start. Everything that the engine sends must follow from a record that this instance has applied.
 */

import {
  decodePartitionMessage,
  invocationSerial,
  StateMachine,
  latestWorkflowRun,
  type ObjectRef,
  Tables,
  type Effect,
  type LogRecord,
  type ApplyOutcome,
  type PartitionMessage,
  type RecordBody,
  type StoreReader,
} from "@holdfast/engine";
import type {
  Invocation,
  InvocationSource,
  JournalEntry,
  SessionMessage,
  HandlerTarget,
} from "@holdfast/engine";
import {
  decodeMessage,
  isCommandType,
  ABORT_REASON_KILLED,
  MessageType,
  parseAwakeableId,
  type Result,
} from "@holdfast/protocol";

import { MemoryRows } from "../../../engine/src/testing/memory-rows.ts";

/** The history of an invocation since its creation. It is kept even after the invocation's row is removed. */
export type InvocationHistory = {
  readonly id: string;
  readonly target: HandlerTarget;
  readonly source: InvocationSource;
  readonly idempotencyKey: string | undefined;
  /** The whole journal, even if retention has removed it. */
  readonly entries: JournalEntry[];
  /** The newest attempt that was started according to the log. */
  attempt: number;
  outcome: { readonly result: Result; readonly position: number; readonly at: number } | undefined;
  isRemoved: boolean;
};

export type SentMessage = {
  readonly to: number;
  readonly bytes: Uint8Array;
  readonly message: PartitionMessage;
};

/** One durable record and the result of applying it. */
export type AppliedRecord = {
  /** For a `kill` record, the ids in the call tree of its target. */
  readonly killed: readonly string[];
  readonly position: number;
  readonly record: LogRecord;
  readonly outcome: ApplyOutcome;
  readonly effects: readonly Effect[];
  readonly rowAccesses: number;
  /** The number of acknowledged messages that the record removed from a partition outbox. */
  readonly removedMessages: number;
  /** The messages of another partition that the record applied, and the messages that it appended to the outboxes. */
  readonly received: readonly PartitionMessage[];
  readonly sent: readonly SentMessage[];
  readonly created: readonly InvocationHistory[];
  readonly removed: readonly InvocationHistory[];
  /** The entries appended to the journals of the affected invocations since those journals were last read. */
  readonly appended: ReadonlyArray<{ readonly account: InvocationHistory; readonly entry: JournalEntry }>;
  /**
   * True if the batch became durable while its engine was running, in which case the engine performs the effects. False if
   * the batch was found during recovery.
   */
  readonly isLive: boolean;
};

const MOVED = { result: { kind: "void" }, completedAt: 0 } as const;
const TAKING_ID: ReadonlySet<number> = new Set([
  MessageType.Call,
  MessageType.OneWayCall,
  MessageType.AttachInvocation,
  MessageType.GetInvocationOutput,
]);
const NAMING: ReadonlySet<number> = new Set([
  MessageType.SendSignal,
  MessageType.Reschedule,
  MessageType.CompleteAwakeable,
]);

export class DurableState {
  /** The invocations that the current record created. The same record might also complete and remove them. */
  readonly #born = new Map<string, Readonly<Invocation>>();
  #partition = this.#open(new MemoryRows());
  readonly #accounts = new Map<string, InvocationHistory>();

  get tables(): Tables {
    return this.#partition.tables;
  }

  #open(rows: StoreReader): StateMachine {
    return new StateMachine(new Tables(rows), {
      created: (row) => this.#born.set(row.id, row),
      entering() {},
      stepSucceeded() {},
      removed() {},
    });
  }

  /** Continues with the rows that a growth has produced. Returns their changes as the step of an empty record. */
  adopt(rows: StoreReader, position: number): AppliedRecord {
    this.#partition = this.#open(rows);
    const { invocations, meta } = this.tables;
    const created: InvocationHistory[] = [];
    const removed: InvocationHistory[] = [];
    const appended: Array<{ readonly account: InvocationHistory; readonly entry: JournalEntry }> = [];
    for (const id of new Set([...this.#accounts.keys(), ...[...invocations.all()].map(([each]) => each)])) {
      const account = this.#follow(id, created, removed);
      if (account !== undefined) this.#readJournal(account, appended);
    }
    const effects: Effect[] = [];
    for (const account of this.#accounts.values()) {
      // The monitors of another partition follow an invocation that has moved there.
      const row = invocations.get(account.id);
      const { result, completedAt } = row ?? MOVED;
      if (account.outcome !== undefined || result === undefined) continue;
      account.outcome = { result, position, at: completedAt };
      effects.push({
        kind: "completed",
        id: account.id,
        serial: row === undefined ? 0 : invocationSerial(row),
        result,
      });
    }
    const record = { at: meta.now, body: { kind: "keep-documents" } } as const;
    return {
      killed: [],
      position,
      record,
      outcome: { ok: true },
      effects,
      rowAccesses: 0,
      removedMessages: 0,
      received: [],
      sent: [],
      created,
      removed,
      appended,
      isLive: false,
    };
  }

  account(id: string): InvocationHistory | undefined {
    return this.#accounts.get(id);
  }

  accounts(): IterableIterator<InvocationHistory> {
    return this.#accounts.values();
  }

  apply(record: LogRecord, position: number, isLive: boolean): AppliedRecord {
    const before = this.#namedBefore(record);
    this.#born.clear();
    const deployment =
      "id" in record.body ? this.tables.invocations.get(record.body.id)?.deployment : undefined;
    const linkBefore = this.#linkOf(record);
    const accessesBefore = this.tables.touched;
    const { outcome, effects } = this.#partition.apply(record);
    const rowAccesses = this.tables.touched - accessesBefore;
    const removedMessages = this.#linkOf(record).head - linkBefore.head;
    // The record does not name the invocations that an event or a message starts, and partitions change the IDs of scheduled runs.
    // These invocations come first, in the order of their creation.
    const unnamed = [...this.#born].flatMap(([id, { source }]) =>
      source.kind === "event" || source.kind === "schedule" || record.body.kind === "receive" ? [id] : [],
    );
    const touched = [...new Set([...unnamed, ...before, ...namedAfter(record, outcome, effects)])];
    const created: InvocationHistory[] = [];
    const removed: InvocationHistory[] = [];
    const appended: Array<{ readonly account: InvocationHistory; readonly entry: JournalEntry }> = [];
    const now = this.tables.meta.now;
    for (const id of touched) {
      const isGoneAtOnce = this.#born.has(id) && this.tables.invocations.get(id) === undefined;
      if (isGoneAtOnce) this.#follow(id, created, removed, this.#born.get(id));
      const account = this.#follow(id, created, removed);
      if (account !== undefined) this.#readJournal(account, appended);
    }
    // A record of messages kills only its own sender, whose ancestor was killed. The messages are then discarded.
    const isDiscarded = effects.some(
      (effect) => effect.kind === "abort-attempt" && effect.reason === ABORT_REASON_KILLED,
    );
    for (const effect of effects) {
      this.#followEffect(effect, position, now);
      if (effect.kind === "completed" && !isDiscarded)
        this.#readUnkept(record, effect.id, deployment ?? "", appended);
    }
    const killed = record.body.kind === "kill" ? before : [];
    return {
      killed,
      position,
      record,
      outcome,
      effects,
      rowAccesses,
      removedMessages,
      received: this.#receivedBy(record, linkBefore.received),
      sent: this.#sentBy(effects),
      created,
      removed,
      appended,
      isLive,
    };
  }

  /** Returns the counters of the link over which the record arrived, or zeros if it is not a `receive` record. */
  #linkOf({ body }: LogRecord): { readonly head: number; readonly received: number } {
    return body.kind === "receive" ? { ...this.tables.partitions.link(body.from) } : { head: 0, received: 0 };
  }

  /** `before` is the number of the last message that earlier records have applied. */
  #receivedBy(record: LogRecord, before: number): PartitionMessage[] {
    const { body } = record;
    if (body.kind !== "receive") return [];
    const { received } = this.#linkOf(record);
    return body.messages
      .filter((_, index) => body.first + index > before && body.first + index <= received)
      .map(({ bytes }) => decodePartitionMessage(bytes));
  }

  #sentBy(effects: readonly Effect[]): SentMessage[] {
    return effects.flatMap((effect) => {
      if (effect.kind !== "send-messages") return [];
      const bytes = new Uint8Array(this.tables.partitions.message(effect.to, effect.tail - 1));
      return [{ to: effect.to, bytes, message: decodePartitionMessage(bytes) }];
    });
  }

  /** Returns the ids of the affected invocations that can be determined only before the record is applied. */
  #namedBefore({ body }: LogRecord): string[] {
    // A message can affect any invocation.
    if (body.kind === "receive")
      return [...this.#accounts.values()].flatMap(({ id, isRemoved }) => (isRemoved ? [] : [id]));
    if (body.kind === "timers-fired") {
      const ids = body.keys.map((key) => this.tables.timers.get(key)?.id);
      const tasks = [...this.tables.tasks.all()].flatMap(([, page]) => page.tasks);
      const subjects = tasks.flatMap((task) => (task === undefined ? [] : this.#treeOf(task.subject)));
      return [...ids.filter((id) => id !== undefined), ...subjects];
    }
    if (body.kind === "attempt-messages") {
      const ids = [...body.childIds];
      return [body.id, ...body.messages.flatMap((sent) => this.#addressedBy(sent, ids))];
    }
    if (body.kind === "schedules-due" || body.kind === "change-schedule") return this.#ofSchedules(body);
    if (body.kind === "invoke") return this.#runOf(body.target);
    const mayCancel = body.kind === "cancel" || body.kind === "kill" || body.kind === "signal";
    return mayCancel ? this.#treeOf(body.id) : [];
  }

  /** Returns the schedule runs that the record may start or end. */
  #ofSchedules(body: RecordBody & { readonly kind: "schedules-due" | "change-schedule" }): string[] {
    const given = body.kind === "schedules-due" ? body.ticks : "times" in body.change ? [body.change] : [];
    const known = [...this.tables.schedules.all()].flatMap(({ running, waiting }) => [
      ...running,
      ...waiting,
    ]);
    return [...given.flatMap(({ times }) => times), ...known].flatMap(({ id }) => this.#treeOf(id));
  }

  /**
   * Returns the id of a workflow's current run. If that run ended before its first attempt, the next call to the workflow
   * removes it. The new call has a different id, so the old run must be looked up separately.
   */
  #runOf(workflow: ObjectRef): string[] {
    const run = latestWorkflowRun(this.tables, workflow);
    return run === undefined ? [] : [run.id];
  }

  /**
   * Returns the ids of the other invocations that a handler's message affects. A message that addresses an invocation by its
   * target consumes the next id from `ids`.
   */
  #addressedBy({ type, body, message }: SessionMessage, ids: string[]): string[] {
    if (TAKING_ID.has(type)) {
      const id = ids.shift();
      const command = message ?? decodeMessage(type, body);
      return [...("parameter" in command ? this.#runOf(command) : []), ...(id === undefined ? [] : [id])];
    }
    if (type === MessageType.EmitEvent) ids.shift();
    if (!NAMING.has(type)) return [];
    const command = message ?? decodeMessage(type, body);
    switch (command.type) {
      case MessageType.SendSignal:
        // The signal may be a cancel, which propagates to the callees.
        return this.#treeOf(command.target);
      case MessageType.Reschedule:
        return [command.target];
      case MessageType.CompleteAwakeable: {
        const awakeable = parseAwakeableId(command.awakeableId);
        return awakeable === undefined ? [] : [awakeable.invocationId];
      }
      default:
        return [];
    }
  }

  /** Returns an invocation and, recursively, the callees that it is waiting for. */
  #treeOf(root: string): string[] {
    const ids = new Set([root]);
    for (const id of ids) {
      for (const { kind, detail } of this.tables.invocations.get(id)?.open.values() ?? []) {
        if (kind === "call") ids.add(detail);
      }
    }
    return [...ids];
  }

  #follow(
    id: string,
    created: InvocationHistory[],
    removed: InvocationHistory[],
    row = this.tables.invocations.get(id),
  ): InvocationHistory | undefined {
    const known = this.#accounts.get(id);
    if (row === undefined) {
      if (known !== undefined && !known.isRemoved) {
        known.isRemoved = true;
        removed.push(known);
      }
      return undefined;
    }
    // The id of a removed invocation can be reused, because it is derived from an idempotency key.
    if (known !== undefined && !known.isRemoved) {
      if (!isAnother(known, row)) return known;
      known.isRemoved = true;
      removed.push(known);
    }
    const { target, source, idempotencyKey } = row;
    const account: InvocationHistory = {
      id,
      target,
      source,
      idempotencyKey,
      entries: [],
      attempt: 0,
      outcome: undefined,
      isRemoved: false,
    };
    this.#accounts.set(id, account);
    created.push(account);
    return account;
  }

  #readJournal(
    account: InvocationHistory,
    appended: Array<{ readonly account: InvocationHistory; readonly entry: JournalEntry }>,
  ): void {
    const row = this.tables.invocations.get(account.id);
    if (row === undefined || row.journalLength <= account.entries.length) return;
    // These tables are never checkpointed, so the whole journal is in the row, unless the row comes from a growth.
    const journal = row.chunks.length === 0 ? row.tail : this.tables.journal(row);
    for (let index = account.entries.length; index < journal.length; index++) {
      const entry = journal[index] as JournalEntry;
      account.entries.push(entry);
      appended.push({ account, entry });
    }
  }

  /**
   * Reads an invocation's final commands from the record instead of the journal. With zero retention, the record that
   * contains those commands also removes the journal, although the commands have taken effect.
   */
  #readUnkept(
    { body, at }: LogRecord,
    id: string,
    deployment: string,
    appended: Array<{ readonly account: InvocationHistory; readonly entry: JournalEntry }>,
  ): void {
    const account = this.#accounts.get(id);
    if (body.kind !== "attempt-messages" || body.id !== id || account === undefined) return;
    if ((this.tables.invocations.get(id)?.journalLength ?? 0) > 0) return;
    for (const { type, body: bytes } of body.messages) {
      if (!isCommandType(type)) continue;
      const entry = { type, body: bytes, at, attempt: body.attempt, deployment, cause: "" };
      account.entries.push(entry);
      appended.push({ account, entry });
    }
  }

  #followEffect(effect: Effect, position: number, at: number): void {
    if (effect.kind === "start-attempt") {
      const account = this.#accounts.get(effect.id);
      if (account !== undefined) account.attempt = effect.attempt;
    } else if (effect.kind === "completed") {
      const account = this.#accounts.get(effect.id);
      if (account !== undefined) account.outcome ??= { result: effect.result, position, at };
    }
  }
}

/**
 * Returns true if the row belongs to a different invocation than the account. If an invocation ended before its first
 * attempt, the next call with the same key reuses its id. One record both removes the old row and creates the new one, so
 * the row never appears to be missing.
 */
function isAnother({ outcome }: InvocationHistory, { status, completedAt }: Readonly<Invocation>): boolean {
  return outcome !== undefined && (status !== "completed" || completedAt !== outcome.at);
}

/** Returns true for a deployment record. Its id, if it has one, is a deployment id. */
function isOfDeployment({ kind }: RecordBody): boolean {
  return kind.endsWith("-deployment");
}

function namedAfter({ body }: LogRecord, outcome: ApplyOutcome, effects: readonly Effect[]): string[] {
  const ids: string[] = [];
  if (body.kind === "expire") ids.push(...body.ids);
  else if (body.kind === "restart") ids.push(body.newId);
  else if (body.kind === "restart-slice")
    ids.push(
      ...body.restarts.map(({ record }) => record.newId),
      ...(body.part === undefined ? [] : [body.part.id]),
    );
  else if (!isOfDeployment(body) && "id" in body) ids.push(body.id);
  if (body.kind === "invoke" && outcome.ok && outcome.detail?.id !== undefined) ids.push(outcome.detail.id);
  for (const effect of effects) if ("id" in effect) ids.push(effect.id);
  return ids;
}
