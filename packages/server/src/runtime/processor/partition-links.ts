/**
 * Exchanges messages with the other partitions. This file is independent of the transport, which may break a connection at
 * any time, but must keep the order within one.
 *
 * A message is sent once its record is durable, and is acknowledged once the receiver's record is durable. Each connection
 * starts with the receiver's progress, and the sender resumes after it. The state machine ignores duplicates, so a former
 * leader on either side is harmless.
 *
 * A *flush* waits until the messages that are now in an outbox have been applied. Its request is repeated on each new connection.
 */

import {
  COORDINATOR_ID,
  decodePartitionMessage,
  readPartitionMessageTime,
  type ApplyOutcome,
  type ReceivedPeerMessage,
  type RecordBody,
  type FlushPartitionOutboxEffect,
  type Tables,
  pendingPermitRecounts,
  type CountRunningRecord,
} from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";
import { EventBarrier } from "./event-barrier.ts";
import { EventTimeoutBarrier } from "./event-timeout-barrier.ts";
import { FlushQueue } from "./flush-queue.ts";

/** The limits of one batch, and therefore of one record. A batch has at least one message, whatever its size. */
const BATCH_MESSAGES_MAX = 200;
const BATCH_BYTES_MAX = 1024 * 1024;
/** The sender pauses while this much is unacknowledged. The receiver acknowledges early at a quarter of it. */
const WINDOW_MESSAGES = 4_000;
const WINDOW_BYTES = 8 * 1024 * 1024;
const ACKNOWLEDGE_MS = 100;
/** How long a deferrable message waits for the next message, in ms. */
const DEFERRABLE_MS = 5;
/** The delay after which acknowledged messages get their own record for their removal, in ms. */
const REMOVE_MS = 1_000;
const REMOVED_MAX = 1_000;
/** The interval at which a batch or a flush checks whether the records that it needs have been applied, in ms. */
const POLL_MS = 5;

export type PartitionFlushRequest = {
  readonly id: number;
  /** The receiver responds when it has durably applied the messages up to this number. */
  readonly last: number;
  /** The coordinator first also flushes its own outboxes for these partitions. */
  readonly onward: readonly number[];
};

export type LinkMessageBatch = {
  readonly first: number;
  /** The receiver applies the batch only when it has this many configuration changes. */
  readonly configVersion: number;
  /** It also waits for the event at this position, so no consequence of an event arrives first. Absent before format 9. */
  readonly eventPosition?: number;
  readonly messages: readonly Uint8Array[];
  /** A batch with a request has no messages. */
  readonly flush?: PartitionFlushRequest;
};

/** The number of the last message that the receiver has durably applied, and the time at which it was sent. */
export type PartitionLinkAck = {
  readonly received: number;
  readonly sentAt: number;
  /** The ID of the flush that has ended, or 0. Absent before format 9. Such a receiver gets no flush requests. */
  readonly flushed?: number;
};

/** The transport's end of a connection. After `close`, the transport must report the connection as closed. */
export type LinkSender<Sent> = { send(value: Sent): void; close(): void };
/** This file's end of a connection. */
export type LinkReceiver<Received> = { receive(value: Received): void; closed(): void };

export type PartitionLinkDeps = {
  readonly tables: Tables;
  readonly clock: Clock;
  /** A passive partition holds the batches that it receives. */
  readonly isPassive: () => boolean;
  /** Throws if the partition currently accepts no records. */
  readonly submit: (record: RecordBody, done: (outcome: ApplyOutcome) => void) => void;
  /** Also confirms that this process is still the leader. */
  readonly whenDurable: (notify: () => void, reject: () => void) => void;
  readonly reservedIdFor: (message: NonNullable<ReceivedPeerMessage["decoded"]>) => string | undefined;
};

export class PartitionLinks {
  readonly barrier: EventBarrier;
  readonly timeouts: EventTimeoutBarrier;
  readonly #deps: PartitionLinkDeps;
  readonly #outboxes = new Map<number, Outbox>();
  readonly #eventFlushes: FlushQueue;
  readonly #counts: RunningCounts;
  #stopRemoving: (() => void) | undefined;
  #isClosed = false;
  /** While this is set, no `receive` record is proposed. See `backup/partition-backup.ts`. */
  isPostponing = false;
  /** The time at which the engine started its work. Messages from before a restore or a downtime have not waited for their receiver. */
  sendingSince = 0;

  /** Create it while everything in the tables is in the log, and open connections only once the engine has started. */
  constructor(deps: PartitionLinkDeps) {
    this.#deps = deps;
    this.#counts = new RunningCounts(deps);
    for (const to of deps.tables.partitions.others) this.#outboxes.set(to, new Outbox(deps, to));
    const { placement, others } = deps.tables.partitions;
    const own = placement?.partition ?? COORDINATOR_ID;
    const flushesTo = (partitions: readonly number[]): FlushQueue =>
      new FlushQueue((done) =>
        this.#flushEvents(
          partitions.filter((to) => to !== COORDINATOR_ID),
          done,
        ),
      );
    this.#eventFlushes = flushesTo([own, ...others]);
    this.barrier = new EventBarrier(deps.tables, this.#eventFlushes);
    this.timeouts = new EventTimeoutBarrier(deps, flushesTo([own]));
  }

  /** Waits until `partitions` have applied the events that this partition has sent or the coordinator has accepted. */
  #flushEvents(partitions: readonly number[], done: () => void): void {
    if (partitions.length === 0) return done();
    const { tables, clock, whenDurable } = this.#deps;
    if (!tables.partitions.isCoordinator) return this.#outbox(COORDINATOR_ID).requestFlush(partitions, done);
    const { tail } = tables.events.log;
    let remaining = partitions.length + 1;
    const countDown = (): void => {
      if (--remaining === 0) done();
    };
    const retry = (step: () => void): void => {
      if (!this.#isClosed) clock.after(POLL_MS, step);
    };
    // A former leader lacks the newest events.
    const confirmLeader = (): void => whenDurable(countDown, () => retry(confirmLeader));
    const flush = (): void => {
      // Subscribers start in slices, so their messages may not be in the outboxes yet.
      if (tables.events.log.head < tail) return retry(flush);
      for (const to of partitions) this.#outbox(to).requestFlush([], countDown);
    };
    confirmLeader();
    flush();
  }

  send(effects: readonly FlushPartitionOutboxEffect[]): void {
    for (const effect of effects) this.#outbox(effect.to).add(effect);
    if (effects.length > 0) for (const outbox of this.#outboxes.values()) outbox.sendWhenDue();
    this.#counts.check();
  }

  /** Starts to send an outbox over a new connection, which replaces any earlier one. */
  openOutgoing(to: number, channel: LinkSender<LinkMessageBatch>): LinkReceiver<PartitionLinkAck> {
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

  openIncoming(from: number, channel: LinkSender<PartitionLinkAck>): LinkReceiver<LinkMessageBatch> {
    const outbox = this.#outbox(from);
    const submit: PartitionLinkDeps["submit"] = (record, done) =>
      this.#deps.submit(record, (outcome) => {
        done(outcome);
        this.#counts.check();
      });
    const flushEvents: InboxDeps["flushEvents"] = (partitions, done) => this.#flushEvents(partitions, done);
    return new Inbox({ ...this.#deps, submit, flushEvents }, from, channel, () =>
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

  /** Resolves with true when all partitions have applied the events so far, or with false after `ms`. */
  whenFlushed(ms: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const stop = this.#deps.clock.after(ms, () => resolve(false));
    this.#eventFlushes.request(() => resolve(true));
    return promise.finally(stop);
  }

  outboxes(): PartitionLinkState[] {
    return [...this.#outboxes.values()].map((outbox) => outbox.state(this.sendingSince));
  }

  close(): void {
    this.#isClosed = true;
    this.#counts.close();
    this.timeouts.close();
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

export type PartitionLinkState = {
  readonly to: number;
  /** The number of unacknowledged messages, and the time at which the oldest one was sent, or 0 if there is none. See `sendingSince`. */
  readonly messages: number;
  readonly oldestSentAt: number;
  /** True if the two partitions disagree about which messages were sent. No further message is sent. */
  readonly hasDiverged: boolean;
};

class Outbox {
  /** The messages with a lower number are durable. */
  #durableTail: number;
  /** The messages from this number on are deferrable. */
  #urgentTail = 0;
  #stopDeferring: (() => void) | undefined;
  readonly #deps: PartitionLinkDeps;
  readonly #to: number;
  #acknowledged: number;
  #channel: LinkSender<LinkMessageBatch> | undefined;
  /** The number of the next message to send, or 0 until the receiver has reported its progress. */
  #next = 0;
  /** The unacknowledged batches of the current connection. */
  #inFlight: Array<{ readonly last: number; readonly bytes: number }> = [];
  #inFlightBytes = 0;
  #hasDiverged = false;
  readonly #waiting = new Set<{ readonly last: number; readonly notify: () => void }>();
  readonly #flushes = new Map<PartitionFlushRequest, () => void>();
  #lastFlushId = 0;
  #supportsFlushes = true;

  constructor(deps: PartitionLinkDeps, to: number) {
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

  connect(channel: LinkSender<LinkMessageBatch>): void {
    const previous = this.#channel;
    this.#channel = channel;
    this.#next = 0;
    this.#inFlight = [];
    this.#inFlightBytes = 0;
    previous?.close();
  }

  disconnect(channel: LinkSender<LinkMessageBatch>): void {
    if (this.#channel === channel) this.#channel = undefined;
  }

  acknowledge(channel: LinkSender<LinkMessageBatch>, progress: PartitionLinkAck): void {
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
    const isFirstReport = this.#next === 0;
    this.#supportsFlushes = progress.flushed !== undefined;
    this.#hasDiverged = false;
    this.#acknowledged = progress.received;
    this.#next = Math.max(this.#next, progress.received + 1);
    this.#inFlight = this.#inFlight.filter(({ last }) => last > progress.received);
    this.#inFlightBytes = this.#inFlight.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const waiter of this.#waiting) if (waiter.last <= progress.received) waiter.notify();
    this.#sendBatch();
    if (isFirstReport) for (const request of this.#flushes.keys()) this.#sendRequest(request);
    for (const [request, done] of this.#flushes) {
      if (request.id !== progress.flushed && !this.#isSatisfied(request)) continue;
      this.#flushes.delete(request);
      done();
    }
  }

  requestFlush(onward: readonly number[], done: () => void): void {
    const last = this.#deps.tables.partitions.link(this.#to).tail - 1;
    const request = { id: ++this.#lastFlushId, last, onward };
    if (this.#isSatisfied(request)) return done();
    this.#flushes.set(request, done);
    this.#sendRequest(request);
  }

  /** During a rolling upgrade, the acknowledgement of an older coordinator has to suffice. */
  #isSatisfied({ last, onward }: PartitionFlushRequest): boolean {
    return last <= this.#acknowledged && (onward.length === 0 || !this.#supportsFlushes);
  }

  #sendRequest(flush: PartitionFlushRequest): void {
    if (this.#next > 0 && this.#supportsFlushes)
      this.#channel?.send({ first: this.#next, configVersion: 0, messages: [], flush });
  }

  /** Returns false if one of the two partitions was restored without the other. */
  #isConsistentWith({ received, sentAt }: PartitionLinkAck): boolean {
    const { partitions } = this.#deps.tables;
    if (received < this.#acknowledged || received >= this.#durableTail) return false;
    // A restored sender reuses message numbers, but at later times.
    return (
      received < partitions.link(this.#to).head ||
      readPartitionMessageTime(partitions.message(this.#to, received)) === sentAt
    );
  }

  add({ tail, isDeferrable }: FlushPartitionOutboxEffect): void {
    this.#durableTail = tail;
    if (!isDeferrable) this.#urgentTail = tail;
  }

  /** Sends now, unless all unsent messages are deferrable. */
  sendWhenDue(): void {
    if (this.#next < this.#urgentTail) this.#sendBatch();
    else if (this.#next < this.#durableTail)
      this.#stopDeferring ??= this.#deps.clock.after(DEFERRABLE_MS, () => this.#sendBatch());
  }

  /** Sends one batch. The others follow in later ticks. */
  #sendBatch(): void {
    this.#stopDeferring?.();
    this.#stopDeferring = undefined;
    const channel = this.#channel;
    const first = this.#next;
    if (channel === undefined || first === 0 || first >= this.#durableTail) return;
    if (first - this.#acknowledged > WINDOW_MESSAGES || this.#inFlightBytes >= WINDOW_BYTES) return;
    const { partitions, events } = this.#deps.tables;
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
    channel.send({
      first,
      configVersion: partitions.configVersion,
      eventPosition: events.log.position,
      messages,
    });
    if (this.#next < this.#durableTail) this.#deps.clock.soon(() => this.#sendBatch());
  }

  /** The returned function ends the wait. `notify` can be called several times until then. */
  whenDelivered(notify: () => void): () => void {
    const waiter = { last: this.#deps.tables.partitions.link(this.#to).tail - 1, notify };
    this.#waiting.add(waiter);
    if (waiter.last <= this.#acknowledged) notify();
    return () => this.#waiting.delete(waiter);
  }

  state(sendingSince: number): PartitionLinkState {
    const { partitions } = this.#deps.tables;
    const oldest = this.#acknowledged + 1;
    const messages = this.#durableTail - oldest;
    const oldestSentAt =
      messages === 0
        ? 0
        : Math.max(sendingSince, readPartitionMessageTime(partitions.message(this.#to, oldest)));
    return { to: this.#to, messages, oldestSentAt, hasDiverged: this.#hasDiverged };
  }
}

type InboxDeps = PartitionLinkDeps & {
  readonly flushEvents: (partitions: readonly number[], done: () => void) => void;
};

class Inbox implements LinkReceiver<LinkMessageBatch> {
  readonly #deps: InboxDeps;
  readonly #from: number;
  readonly #channel: LinkSender<PartitionLinkAck>;
  /** Returns undefined while `receive` records are postponed. */
  readonly #removable: () => number | undefined;
  /** The batches that are waiting for their configuration or events. The sender's window bounds them. */
  readonly #batches: LinkMessageBatch[] = [];
  /** The batches whose records have no outcome yet. */
  #submitted: LinkMessageBatch[] = [];
  /** The requests whose messages are not durable yet. */
  readonly #flushes = new Set<PartitionFlushRequest>();
  #progress: PartitionLinkAck;
  #unacknowledged = { messages: 0, bytes: 0 };
  #stopAcknowledging: (() => void) | undefined;
  #isClosed = false;

  constructor(
    deps: InboxDeps,
    from: number,
    channel: LinkSender<PartitionLinkAck>,
    removable: () => number | undefined,
  ) {
    this.#deps = deps;
    this.#from = from;
    this.#channel = channel;
    this.#removable = removable;
    const { received, receivedSentAt: sentAt } = deps.tables.partitions.link(from);
    this.#progress = { received, sentAt };
    deps.whenDurable(
      () => channel.send({ received, sentAt, flushed: 0 }),
      () => channel.close(),
    );
  }

  receive(batch: LinkMessageBatch): void {
    if (batch.flush !== undefined) {
      this.#flushes.add(batch.flush);
      this.#serveFlushes();
    } else if (this.#batches.push(batch) === 1) this.#submitBatches();
  }

  #serveFlushes(): void {
    for (const request of this.#flushes) {
      if (request.last > this.#progress.received) return;
      this.#flushes.delete(request);
      this.#deps.flushEvents(request.onward, () => {
        if (!this.#isClosed) this.#report(request.id);
      });
    }
  }

  closed(): void {
    this.#isClosed = true;
    this.#stopAcknowledging?.();
  }

  #submitBatches(): void {
    const { tables, clock } = this.#deps;
    for (let batch = this.#batches[0]; batch !== undefined && !this.#isClosed; batch = this.#batches[0]) {
      // The coordinator's own messages contain the changes and the events, in order.
      const isEarly =
        this.#from !== COORDINATOR_ID &&
        (batch.configVersion > tables.partitions.configVersion ||
          (batch.eventPosition ?? 0) > tables.events.log.position);
      const acknowledged = this.#removable();
      const isPassive = this.#deps.isPassive();
      if (isEarly || isPassive || acknowledged === undefined) {
        clock.after(isPassive ? RETRY_MS : POLL_MS, () => this.#submitBatches());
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

  #submit(batch: LinkMessageBatch, acknowledged: number): void {
    const messages = batch.messages.map((bytes): ReceivedPeerMessage => {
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

  #acknowledge({ first, messages }: LinkMessageBatch): void {
    const last = messages.at(-1);
    if (last === undefined || this.#isClosed) return;
    this.#progress = { received: first + messages.length - 1, sentAt: readPartitionMessageTime(last) };
    const pending = this.#unacknowledged;
    pending.messages += messages.length;
    for (const { length } of messages) pending.bytes += length;
    if (4 * pending.messages >= WINDOW_MESSAGES || 4 * pending.bytes >= WINDOW_BYTES) this.#report();
    else this.#stopAcknowledging ??= this.#deps.clock.after(ACKNOWLEDGE_MS, () => this.#report());
    this.#serveFlushes();
  }

  #report(flushed = 0): void {
    this.#stopAcknowledging?.();
    this.#stopAcknowledging = undefined;
    this.#unacknowledged = { messages: 0, bytes: 0 };
    this.#channel.send({ ...this.#progress, flushed });
  }

  #close(): void {
    this.closed();
    this.#channel.close();
  }
}

const RETRY_MS = 100;

type Deps = {
  readonly tables: Tables;
  readonly clock: Clock;
  /** Throws if the partition currently accepts no records. */
  readonly submit: (record: CountRunningRecord, done: () => void) => void;
};

/** Lists a partition's running attempts after the rules of their service have changed. See `recountPermitUse` in the engine. */
class RunningCounts {
  readonly #deps: Deps;
  #counted: Tables["limits"] | undefined;
  #stopRetrying: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Call this whenever the rules may have changed. */
  check(): void {
    const { tables, clock, submit } = this.#deps;
    if (this.#isClosed || this.#counted === tables.limits) return;
    this.#counted = tables.limits;
    try {
      for (const record of pendingPermitRecounts(tables)) submit(record, () => undefined);
    } catch {
      this.#stopRetrying?.();
      this.#stopRetrying = clock.after(RETRY_MS, () => {
        this.#counted = undefined;
        this.check();
      });
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRetrying?.();
  }
}
