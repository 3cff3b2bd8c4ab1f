/**
 * Checks the delivery of events. Unlike the reference model, these checks also apply to deliveries in slices.
 *
 * - EVT-1: Each accepted event starts each of its subscribers exactly once, in the order of acceptance. An event with the ID
 *   of an earlier one starts nothing.
 * - EVT-2: The waits of an invocation receive the events that were accepted since its creation, in order, without a gap or a
 *   repetition, in every attempt.
 */

import { decodeValue, isInheritedAsApplied, MessageType } from "@holdfast/protocol";

import { SUBSCRIBERS } from "../programs/subscribers.ts";
import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { WorldEvent } from "./world-event.ts";

export class EventMonitor implements Monitor {
  readonly ids = ["EVT-1", "EVT-2"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  readonly #accepted: Array<{ readonly topic: string; readonly payload: unknown }> = [];
  readonly #eventIds = new Set<string>();
  /** The payloads that have yet to start each subscriber, by service, handler and key. */
  readonly #owed = new Map<string, unknown[]>();
  /** The number of events that were accepted before each invocation was created. A restart has the number of its source. */
  readonly #earlier = new Map<string, number>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ record: { body }, outcome, created, appended }: AppliedRecord): void {
    for (const { id, source } of created) {
      const inherited = source.kind === "restart" ? this.#earlier.get(source.id) : undefined;
      this.#earlier.set(id, inherited ?? this.#accepted.length);
    }
    if (body.kind === "emit-event" && outcome.ok) {
      const { name, key, id = "", value } = body.event;
      this.#accept(name, key, id, value);
    }
    for (const { entry } of appended) {
      // A restart sends neither the events of the entries that it copies as attempt 0, nor the events that it keeps.
      const message =
        entry.type === MessageType.EmitEvent && entry.attempt > 0 ? messageOf(entry) : undefined;
      if (message?.type === MessageType.EmitEvent && !isInheritedAsApplied(message))
        this.#accept(message.event, message.key, message.id, message.value);
    }
    for (const account of created) if (account.source.kind === "event") this.#checkStart(account);
  }

  #accept(name: string, key: string, id: string, value: Uint8Array): void {
    if (id !== "" && this.#eventIds.has(`${name} ${id}`)) return;
    this.#eventIds.add(`${name} ${id}`);
    const payload = decodeValue(value);
    this.#accepted.push({ topic: `${name} ${key}`, payload });
    // Nothing subscribes until the first deployment is registered.
    if (this.#durable.tables.service("hear") === undefined) return;
    for (const handler of SUBSCRIBERS[name] ?? []) {
      const subscriber = `${handler}/${handler.startsWith("tally/") ? key : ""}`;
      this.#owed.set(subscriber, [...(this.#owed.get(subscriber) ?? []), payload]);
    }
  }

  #checkStart({ id, target: { service, handler, key }, entries: [first] }: InvocationHistory): void {
    const input = first === undefined ? undefined : messageOf(first);
    const payloads = input?.type === MessageType.Input ? [decodeValue(input.value)].flat() : [];
    const subscriber = `${service}/${handler}/${key}`;
    const expected = this.#owed.get(subscriber)?.splice(0, payloads.length) ?? [];
    this.#checker.holds(
      "EVT-1",
      payloads.length > 0 && expected.join() === payloads.join(),
      () => `${id} of ${subscriber} was started with [${payloads.join()}], expected [${expected.join()}]`,
    );
  }

  observe(event: WorldEvent): void {
    if (event.kind !== "event-received") return;
    const { invocation, topic, looksBack, index, payload } = event;
    const visible = this.#accepted.slice(looksBack ? 0 : this.#earlier.get(invocation));
    const expected = visible.filter((each) => each.topic === topic)[index]?.payload;
    this.#checker.holds(
      "EVT-2",
      payload === expected,
      () =>
        `${invocation} received "${payload}" as event ${index} of ${topic}, expected ${JSON.stringify(expected)}`,
    );
  }

  atRest(): void {
    for (const [subscriber, payloads] of this.#owed)
      this.#checker.holds(
        "EVT-1",
        payloads.length === 0,
        () => `${subscriber} never received [${payloads.join()}]`,
      );
  }
}
