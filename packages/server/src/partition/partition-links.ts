/**
 * Exchanges messages with the other partitions. This file is independent of the transport, which may break a connection at
 * any time, but must keep the order within one.
 *
 * A message is sent once its record is durable, and is acknowledged once the receiver's record is durable. Each connection
 * starts with the receiver's progress, and the sender resumes after it. The state machine ignores duplicates, so a former
 * leader on either side is harmless.
 */

import {
  COORDINATOR,
  decodePartitionMessage,
  sentAtOf,
  type CountRunningRecord,
  type Outcome,
  type ReceivedMessage,
  type ReceiveRecord,
  type SendMessagesEffect,
  type Tables,
} from "@holdfast/engine";

import type { Clock } from "../base/clock.ts";
import { RunningCounts } from "./running-counts.ts";

/** The limits of one batch, and therefore of one record. A batch has at least one message, whatever its size. */
const BATCH_MESSAGES_MAX = 200;
const BATCH_BYTES_MAX = 1024 * 1024;
/** The sender pauses while this much is unacknowledged. The receiver acknowledges early at a quarter of it. */
const WINDOW_MESSAGES = 4_000;
const WINDOW_BYTES = 8 * 1024 * 1024;
/** The delay that lets one acknowledgement cover many batches, in ms. */
const ACKNOWLEDGE_MS = 100;
/** How long a deferrable message waits for the next message, in ms. */
const DEFERRABLE_MS = 5;
/** The delay after which acknowledged messages get their own record for their removal, in ms. */
const REMOVE_MS = 1_000;
/** The maximum number of messages that one record removes. */
const REMOVED_MAX = 1_000;
/** The interval at which a batch checks whether its configuration has arrived, in ms. */
const CONFIGURATION_POLL_MS = 5;

export type MessageBatch = {
  readonly first: number;
  /** The receiver applies the batch only when it has this many configuration changes. */
  readonly configVersion: number;
  readonly messages: readonly Uint8Array[];
};

/** The number of the last message that the receiver has durably applied, and the time at which it was sent. */
export type Progress = { readonly received: number; readonly sentAt: number };

/** The transport's end of a connection. After `close`, the transport must report the connection as closed. */
export type Channel<Sent> = { send(value: Sent): void; close(): void };
/** This file's end of a connection. */
export type Endpoint<Received> = { receive(value: Received): void; closed(): void };

export type LinkDeps = {
  readonly tables: Tables;
  readonly clock: Clock;
  /** Throws if the partition currently accepts no records. */
  readonly submit: (record: ReceiveRecord | CountRunningRecord, done: (outcome: Outcome) => void) => void;
  /** Also confirms that this process is still the leader. */
  readonly whenDurable: (tell: () => void, refuse: () => void) => void;
  /** Prepares a message for its record. */
  readonly reservedIdFor: (message: NonNullable<ReceivedMessage["decoded"]>) => string | undefined;
};

export class PartitionLinks {
  readonly #deps: LinkDeps;
  readonly #outboxes = new Map<number, Outbox>();
  readonly #counts: RunningCounts;
  #stopRemoving: (() => void) | undefined;
  #isClosed = false;
  /** While this is set, no `receive` record is proposed. See `backup/partition-backup.ts`. */
  isPostponing = false;

  /** Create it while everything in the tables is in the log, and open connections only once the engine has started. */
  constructor(deps: LinkDeps) {
    this.#deps = deps;
    this.#counts = new RunningCounts(deps);
    for (const to of deps.tables.partitions.others) this.#outboxes.set(to, new Outbox(deps, to));
  }

  /** Performs the effects of a durable batch. */
  send(effects: readonly SendMessagesEffect[]): void {
    for (const effect of effects) this.#outbox(effect.to).add(effect);
    if (effects.length > 0) for (const outbox of this.#outboxes.values()) outbox.flushWhenDue();
    this.#counts.check();
  }

  /** Starts to send an outbox over a new connection, which replaces any earlier one. */
  openOutgoing(to: number, channel: Channel<MessageBatch>): Endpoint<Progress> {
    const outbox = this.#outbox(to);
    outbox.connect(channel);
    this.#counts.check();
    return {
      receive: (progress) => {
        outbox.acknowledge(channel, progress);
        this.#removeLater(REMOVE_MS);
      },
      closed: () => outbox.disconnect(channel),
    };
  }

  openIncoming(from: number, channel: Channel<Progress>): Endpoint<MessageBatch> {
    const outbox = this.#outbox(from);
    const submit: LinkDeps["submit"] = (record, done) =>
      this.#deps.submit(record, (outcome) => {
        done(outcome);
        this.#counts.check();
      });
    return new Inbox({ ...this.#deps, submit }, from, channel, () =>
      this.isPostponing ? undefined : outbox.removable,
    );
  }

  /** Resolves when every other partition has applied the messages that are now in its outbox, or after `ms`, with those that have not. */
  async whenDelivered(ms: number): Promise<number[]> {
    const late = new Set(this.#outboxes.keys());
    const { promise, resolve } = Promise.withResolvers<void>();
    const stops = [...this.#outboxes].map(([to, outbox]) =>
      outbox.whenDelivered(() => {
        late.delete(to);
        if (late.size === 0) resolve();
      }),
    );
    stops.push(this.#deps.clock.after(ms, resolve));
    await promise;
    for (const stop of stops) stop();
    return [...late];
  }

  /** The state of the outbox for each other partition. */
  outboxes(): OutboxState[] {
    return [...this.#outboxes.values()].map((outbox) => outbox.state());
  }

  close(): void {
    this.#isClosed = true;
    this.#counts.close();
    this.#stopRemoving?.();
  }

  #outbox(to: number): Outbox {
    const outbox = this.#outboxes.get(to);
    if (outbox === undefined) throw new RangeError(`There is no other partition ${to}`);
    return outbox;
  }

  #removeLater(ms: number): void {
    if (this.#isClosed) return;
    // A backlog must not wait for the timer that an acknowledgement has set in the meantime.
    if (ms === 0) {
      this.#stopRemoving?.();
      this.#stopRemoving = undefined;
    }
    this.#stopRemoving ??= this.#deps.clock.after(ms, () => {
      this.#stopRemoving = undefined;
      if (this.isPostponing) return this.#removeLater(REMOVE_MS);
      for (const [from, { removable: acknowledged }] of this.#outboxes) {
        const { head } = this.#deps.tables.partitions.link(from);
        if (acknowledged < head) continue;
        const isCapped = acknowledged === head + REMOVED_MAX - 1;
        try {
          this.#deps.submit({ kind: "receive", from, first: 0, messages: [], acknowledged }, ({ ok }) => {
            if (isCapped || !ok) this.#removeLater(ok ? 0 : REMOVE_MS);
          });
        } catch {
          this.#removeLater(REMOVE_MS); // The partition currently accepts no records.
        }
      }
    });
  }
}

export type OutboxState = {
  readonly to: number;
  /** The number of unacknowledged messages, and the time at which the oldest one was sent, or 0 if there is none. */
  readonly messages: number;
  readonly oldestSentAt: number;
  /** True if the two partitions disagree about which messages were sent. No further message is sent. */
  readonly hasDiverged: boolean;
};

/** The sending side. */
class Outbox {
  /** The messages with a lower number are durable. */
  #durableTail: number;
  /** The messages from this number on are deferrable. */
  #urgentTail = 0;
  #stopDeferring: (() => void) | undefined;
  readonly #deps: LinkDeps;
  readonly #to: number;
  #acknowledged: number;
  #channel: Channel<MessageBatch> | undefined;
  /** The number of the next message to send, or 0 until the receiver has reported its progress. */
  #next = 0;
  /** The unacknowledged batches of the current connection. */
  #inFlight: Array<{ readonly last: number; readonly bytes: number }> = [];
  #inFlightBytes = 0;
  #hasDiverged = false;
  readonly #waiting = new Set<{ readonly last: number; readonly tell: () => void }>();

  constructor(deps: LinkDeps, to: number) {
    this.#deps = deps;
    this.#to = to;
    const { head, tail } = deps.tables.partitions.link(to);
    this.#durableTail = tail;
    this.#acknowledged = head - 1;
  }

  /** The number of the last message that the next record may remove. */
  get removable(): number {
    return Math.min(this.#acknowledged, this.#deps.tables.partitions.link(this.#to).head + REMOVED_MAX - 1);
  }

  connect(channel: Channel<MessageBatch>): void {
    const previous = this.#channel;
    this.#channel = channel;
    this.#next = 0;
    this.#inFlight = [];
    this.#inFlightBytes = 0;
    previous?.close();
  }

  disconnect(channel: Channel<MessageBatch>): void {
    if (this.#channel === channel) this.#channel = undefined;
  }

  acknowledge(channel: Channel<MessageBatch>, progress: Progress): void {
    if (this.#channel !== channel) return;
    if (!this.#isConsistentWith(progress)) {
      this.#channel = undefined;
      // A former leader also lacks messages that the receiver has, so only the current leader reports a divergence.
      const diverge = (): void => {
        this.#hasDiverged = true;
        channel.close();
      };
      this.#deps.whenDurable(diverge, () => channel.close());
      return;
    }
    this.#hasDiverged = false;
    this.#acknowledged = progress.received;
    this.#next = Math.max(this.#next, progress.received + 1);
    this.#inFlight = this.#inFlight.filter(({ last }) => last > progress.received);
    this.#inFlightBytes = this.#inFlight.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const waiter of this.#waiting) if (waiter.last <= progress.received) waiter.tell();
    this.#flush();
  }

  /** Returns false if one of the two partitions was restored without the other. */
  #isConsistentWith({ received, sentAt }: Progress): boolean {
    const { partitions } = this.#deps.tables;
    if (received < this.#acknowledged || received >= this.#durableTail) return false;
    // A restored sender reuses message numbers, but at later times.
    return (
      received < partitions.link(this.#to).head || sentAtOf(partitions.message(this.#to, received)) === sentAt
    );
  }

  add({ tail, isDeferrable }: SendMessagesEffect): void {
    this.#durableTail = tail;
    if (!isDeferrable) this.#urgentTail = tail;
  }

  /** Sends now, unless all unsent messages are deferrable. */
  flushWhenDue(): void {
    if (this.#next < this.#urgentTail) this.#flush();
    else if (this.#next < this.#durableTail)
      this.#stopDeferring ??= this.#deps.clock.after(DEFERRABLE_MS, () => this.#flush());
  }

  /** Sends one batch. The others follow in later ticks. */
  #flush(): void {
    this.#stopDeferring?.();
    this.#stopDeferring = undefined;
    const channel = this.#channel;
    const first = this.#next;
    if (channel === undefined || first === 0 || first >= this.#durableTail) return;
    if (first - this.#acknowledged > WINDOW_MESSAGES || this.#inFlightBytes >= WINDOW_BYTES) return;
    const { partitions } = this.#deps.tables;
    const messages: Uint8Array[] = [];
    let bytes = 0;
    for (
      const end = Math.min(this.#durableTail, first + BATCH_MESSAGES_MAX);
      this.#next < end && bytes < BATCH_BYTES_MAX;
      this.#next++
    ) {
      const message = partitions.message(this.#to, this.#next);
      messages.push(message);
      bytes += message.length;
    }
    this.#inFlight.push({ last: this.#next - 1, bytes });
    this.#inFlightBytes += bytes;
    channel.send({ first, configVersion: partitions.configVersion, messages });
    if (this.#next < this.#durableTail) this.#deps.clock.soon(() => this.#flush());
  }

  /** The returned function ends the wait. `tell` can be called several times until then. */
  whenDelivered(tell: () => void): () => void {
    const waiter = { last: this.#deps.tables.partitions.link(this.#to).tail - 1, tell };
    this.#waiting.add(waiter);
    if (waiter.last <= this.#acknowledged) tell();
    return () => this.#waiting.delete(waiter);
  }

  state(): OutboxState {
    const { partitions } = this.#deps.tables;
    const oldest = this.#acknowledged + 1;
    const messages = this.#durableTail - oldest;
    const oldestSentAt = messages === 0 ? 0 : sentAtOf(partitions.message(this.#to, oldest));
    return { to: this.#to, messages, oldestSentAt, hasDiverged: this.#hasDiverged };
  }
}

/** The receiving side of one connection. */
class Inbox implements Endpoint<MessageBatch> {
  readonly #deps: LinkDeps;
  readonly #from: number;
  readonly #channel: Channel<Progress>;
  /** Returns undefined while `receive` records are postponed. */
  readonly #removable: () => number | undefined;
  /** The batches that are waiting for their configuration. The sender's window bounds them. */
  readonly #batches: MessageBatch[] = [];
  /** The batches whose records have no outcome yet. */
  #submitted: MessageBatch[] = [];
  #progress: Progress = { received: 0, sentAt: 0 };
  #unacknowledged = { messages: 0, bytes: 0 };
  #stopAcknowledging: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: LinkDeps, from: number, channel: Channel<Progress>, removable: () => number | undefined) {
    this.#deps = deps;
    this.#from = from;
    this.#channel = channel;
    this.#removable = removable;
    const { received, receivedSentAt: sentAt } = deps.tables.partitions.link(from);
    deps.whenDurable(
      () => channel.send({ received, sentAt }),
      () => channel.close(),
    );
  }

  receive(batch: MessageBatch): void {
    if (this.#batches.push(batch) === 1) this.#submitBatches();
  }

  closed(): void {
    this.#isClosed = true;
    this.#stopAcknowledging?.();
  }

  #submitBatches(): void {
    const { tables, clock } = this.#deps;
    for (let batch = this.#batches[0]; batch !== undefined && !this.#isClosed; batch = this.#batches[0]) {
      // The coordinator's own messages contain the changes, in order.
      const isEarly = this.#from !== COORDINATOR && batch.configVersion > tables.partitions.configVersion;
      const acknowledged = this.#removable();
      if (isEarly || acknowledged === undefined) {
        clock.after(CONFIGURATION_POLL_MS, () => this.#submitBatches());
        return;
      }
      this.#batches.shift();
      try {
        this.#submit(batch, acknowledged);
      } catch {
        this.#close(); // The partition currently accepts no records. The sender reconnects and sends the batch again.
      }
    }
  }

  #submit(batch: MessageBatch, acknowledged: number): void {
    const messages = batch.messages.map((bytes): ReceivedMessage => {
      const decoded = decodePartitionMessage(bytes);
      return { bytes, decoded, reservedId: this.#deps.reservedIdFor(decoded) };
    });
    const record = { kind: "receive", from: this.#from, first: batch.first, messages, acknowledged } as const;
    const submitted = this.#submitted;
    submitted.push(batch);
    this.#deps.submit(record, (outcome) => {
      // An earlier record was applied only in part, so this batch has been queued again.
      if (submitted !== this.#submitted) return;
      if (!outcome.ok) return this.#close();
      if (outcome.detail?.pending === true) return this.#resubmit();
      submitted.shift();
      this.#acknowledge(batch);
    });
  }

  /** Continues a batch that was applied only in part. The batches after it were rejected because of the gap. */
  #resubmit(): void {
    const isIdle = this.#batches.length === 0;
    this.#batches.unshift(...this.#submitted);
    this.#submitted = [];
    if (isIdle) this.#submitBatches();
  }

  #acknowledge({ first, messages }: MessageBatch): void {
    const last = messages.at(-1);
    if (last === undefined || this.#isClosed) return;
    this.#progress = { received: first + messages.length - 1, sentAt: sentAtOf(last) };
    const pending = this.#unacknowledged;
    pending.messages += messages.length;
    for (const { length } of messages) pending.bytes += length;
    if (4 * pending.messages >= WINDOW_MESSAGES || 4 * pending.bytes >= WINDOW_BYTES) this.#report();
    else this.#stopAcknowledging ??= this.#deps.clock.after(ACKNOWLEDGE_MS, () => this.#report());
  }

  #report(): void {
    this.#stopAcknowledging?.();
    this.#stopAcknowledging = undefined;
    this.#unacknowledged = { messages: 0, bytes: 0 };
    this.#channel.send(this.#progress);
  }

  #close(): void {
    this.closed();
    this.#channel.close();
  }
}
