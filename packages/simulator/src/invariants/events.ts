/**
 * Checks the delivery of events. Unlike the reference model, these checks also apply to deliveries in slices, and compare the
 * partitions with each other.
 *
 * - EVT-1: Each accepted event starts each of its subscribers exactly once, in the order of acceptance. An event with the ID
 *   of an earlier one starts nothing. The invocations of a plain service are ordered only within each partition.
 * - EVT-2: The waits of an invocation receive the events that were accepted since its creation, in order, without a gap or a
 *   repetition, in every attempt. They start at the last event that both its partition and its creator's had applied.
 * - EVT-3: Partition 0 receives the events of each partition in order, and every partition applies all accepted events in order.
 * - EVT-4: Nothing overtakes an event: neither a later command of its sender, nor a call from a partition that has the event,
 *   nor the timeout of a wait.
 */

import { COORDINATOR_ID, type JournalEntry, type PartitionMessage } from "@holdfast/engine";
import { decodeValue, isInheritedAsApplied, MessageType } from "@holdfast/protocol";

import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf, notificationOf } from "./entries.ts";
import { ledgerEventOf, payloadsOf, type EventLedger, type LedgerEvent } from "./event-ledger.ts";
import type { Checker, Monitor } from "./monitor.ts";
import { requestKey } from "./remote-calls.ts";
import type { WorldEvent } from "./world-event.ts";

/** The commands that another handler or a client can observe. */
const OBSERVABLE: ReadonlySet<number> = new Set([
  MessageType.Call,
  MessageType.OneWayCall,
  MessageType.SendSignal,
  MessageType.SetState,
  MessageType.Output,
]);

export class EventMonitor implements Monitor {
  readonly ids = ["EVT-1", "EVT-2"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #ledger: EventLedger;
  /** The number of accepted events that this partition has applied. */
  readonly #applied = { count: 0 };
  /** The number of events that precede the waits of each invocation. A restart has the number of its source. */
  readonly #earlier = new Map<string, number>();
  /** The number of the last event that has started each subscriber in this partition. */
  readonly #lastStarted = new Map<string, number>();
  /** The events that each invocation has emitted since its last observable command. */
  readonly #emitted = new Map<InvocationHistory, LedgerEvent[]>();
  /** The number of events that had been accepted when a sleep was recorded, by invocation and completion ID. */
  readonly #acceptedAtSleep = new Map<string, number>();

  constructor(checker: Checker, durable: DurableState, ledger: EventLedger) {
    this.#checker = checker;
    this.#durable = durable;
    this.#ledger = ledger;
    ledger.applied.push(this.#applied);
  }

  get #partition(): number {
    return this.#durable.tables.partitions.placement?.partition ?? COORDINATOR_ID;
  }

  follow({ record: { body }, outcome, created, appended, received, sent }: AppliedRecord): void {
    const before = this.#applied.count;
    for (const { message } of sent)
      if (message.kind === "invoke" && message.requester !== undefined)
        this.#ledger.appliedAtCall.set(requestKey(message.requester), before);
    const arrivals = new Map<string, number>();
    if (body.kind === "receive") for (const message of received) this.#receive(body.from, message, arrivals);
    for (const { id, source } of created) {
      const inherited = source.kind === "restart" ? this.#earlier.get(source.id) : undefined;
      this.#earlier.set(id, inherited ?? arrivals.get(id) ?? before);
    }
    if (body.kind === "emit-event" && outcome.ok) this.#accept(ledgerEventOf(body.event, body.event.value));
    // A restart sends neither the events of the entries that it copies as attempt 0, nor the events that it keeps.
    for (const { account, entry } of appended) if (entry.attempt > 0) this.#followCommand(account, entry);
    if (body.kind === "timers-fired")
      for (const { account, entry } of appended) this.#checkTimeout(account, entry);
    for (const account of created) if (account.source.kind === "event") this.#checkStart(account);
  }

  #accept(event: LedgerEvent): void {
    // Nothing subscribes until the first deployment is registered.
    this.#ledger.accept(event, this.#durable.tables.service("hear") !== undefined);
    this.#applied.count = this.#ledger.accepted.length;
  }

  /** Adds each callee to `arrivals`, with the number of events that precede its waits. */
  #receive(from: number, message: PartitionMessage, arrivals: Map<string, number>): void {
    if (message.kind === "emit") this.#acceptRemote(from, ledgerEventOf(message.event, message.bytes));
    else if (message.kind === "event") {
      const payload = decodeValue(message.bytes);
      const expected = this.#ledger.accepted[this.#applied.count++]?.payload;
      this.#checker.holds(
        "EVT-3",
        payload === expected,
        () =>
          `partition ${this.#partition} applied the event ${JSON.stringify(payload)}, expected ${JSON.stringify(expected)}`,
      );
    } else if (message.kind === "invoke" && message.requester !== undefined) {
      const count = this.#ledger.appliedAtCall.get(requestKey(message.requester)) ?? 0;
      if (!arrivals.has(message.id)) arrivals.set(message.id, count);
      this.#checker.holds(
        "EVT-4",
        count <= this.#applied.count,
        () =>
          `the call of ${message.id} reached partition ${this.#partition} before event ${count}, which its sender had`,
      );
    }
  }

  #acceptRemote(from: number, { identity, payload }: LedgerEvent): void {
    const queue = this.#ledger.inTransit.get(from) ?? [];
    const index = queue.findIndex((each) => each.identity === identity && each.payload === payload);
    const overtaken = queue.splice(0, index + 1);
    const event = overtaken.pop();
    // A partition does not send the events that it knows to be duplicates.
    this.#checker.holds(
      "EVT-3",
      event !== undefined && overtaken.every((each) => this.#ledger.numberOf(each) !== undefined),
      () =>
        `the event ${JSON.stringify(payload)} of partition ${from} was repeated, or has overtaken [${payloadsOf(overtaken)}]`,
    );
    this.#accept(event);
  }

  #followCommand(account: InvocationHistory, entry: JournalEntry): void {
    if (OBSERVABLE.has(entry.type)) return this.#checkDelivered(account);
    if (entry.type !== MessageType.EmitEvent && entry.type !== MessageType.Sleep) return;
    const command = messageOf(entry);
    if (command.type === MessageType.Sleep)
      this.#acceptedAtSleep.set(`${account.id} ${command.completionId}`, this.#ledger.accepted.length);
    if (command.type !== MessageType.EmitEvent || isInheritedAsApplied(command)) return;
    const event = ledgerEventOf({ name: command.event, key: command.key, id: command.id }, command.value);
    this.#emitted.getOrInsert(account, []).push(event);
    if (this.#partition === COORDINATOR_ID) this.#accept(event);
    else this.#ledger.inTransit.getOrInsert(this.#partition, []).push(event);
  }

  #checkDelivered(account: InvocationHistory): void {
    for (const event of this.#emitted.get(account) ?? []) {
      const number = this.#ledger.numberOf(event) ?? Infinity;
      this.#checker.holds(
        "EVT-4",
        this.#ledger.applied.every(({ count }) => count >= number),
        () =>
          `a command of ${account.id} took effect before all partitions had its event ${JSON.stringify(event.payload)}`,
      );
    }
    this.#emitted.delete(account);
  }

  /** A timeout must wait at least for the events that were accepted before it started. */
  #checkTimeout({ id }: InvocationHistory, entry: JournalEntry): void {
    const notification = notificationOf(entry);
    if (notification?.type !== MessageType.SleepCompletion) return;
    const open = this.#durable.tables.invocations.get(id)?.open.values() ?? [];
    if (![...open].some(({ kind }) => kind === "event")) return;
    const count = this.#acceptedAtSleep.get(`${id} ${notification.completionId}`) ?? 0;
    this.#checker.holds(
      "EVT-4",
      count <= this.#applied.count,
      () => `a wait of ${id} timed out while event ${count} was in transit to partition ${this.#partition}`,
    );
  }

  #checkStart({ id, target: { service, handler, key }, entries: [first] }: InvocationHistory): void {
    const input = first === undefined ? undefined : messageOf(first);
    const payloads = input?.type === MessageType.Input ? [decodeValue(input.value)].flat() : [];
    const subscriber = `${service}/${handler}/${key}`;
    const owed = this.#ledger.owed.get(subscriber) ?? [];
    const last = this.#lastStarted.get(subscriber) ?? 0;
    const isSpread = key === "" && this.#durable.tables.partitions.placement !== undefined;
    const start = isSpread
      ? owed.findIndex(({ number = 0, payload }) => number > last && payload === payloads[0])
      : 0;
    const expected = start < 0 ? [] : owed.splice(start, payloads.length);
    this.#checker.holds(
      "EVT-1",
      payloads.length > 0 && payloadsOf(expected) === payloads.join(),
      () =>
        `${id} of ${subscriber} was started with [${payloads.join()}], expected [${payloadsOf(expected)}]`,
    );
    this.#lastStarted.set(subscriber, expected.at(-1)?.number ?? last);
  }

  observe(event: WorldEvent): void {
    if (event.kind !== "event-received") return;
    const { invocation, topic, looksBack, index, payload } = event;
    const visible = this.#ledger.accepted.slice(looksBack ? 0 : this.#earlier.get(invocation));
    const expected = visible.filter(({ name, key }) => `${name} ${key}` === topic)[index]?.payload;
    this.#checker.holds(
      "EVT-2",
      payload === expected,
      () =>
        `${invocation} received "${payload}" as event ${index} of ${topic}, expected ${JSON.stringify(expected)}`,
    );
  }

  atRest(): void {
    const { accepted, inTransit, owed } = this.#ledger;
    const lost =
      inTransit.get(this.#partition)?.filter((each) => this.#ledger.numberOf(each) === undefined) ?? [];
    this.#checker.holds(
      "EVT-3",
      lost.length === 0 && this.#applied.count === accepted.length,
      () =>
        `partition ${this.#partition} has applied ${this.#applied.count} of ${accepted.length} events, and has lost [${payloadsOf(lost)}]`,
    );
    for (const [subscriber, events] of owed)
      this.#checker.holds(
        "EVT-1",
        events.length === 0,
        () => `${subscriber} never received [${payloadsOf(events)}]`,
      );
  }
}
