/**
 * Checks the messages between partitions against the durable logs of both sides.
 *
 * - PAR-1: A message is sent only once it is durable, and is acknowledged and removed only once its receiver has durably
 *   applied it.
 * - PAR-2: The messages of a link are applied unchanged, once and in order.
 * - PAR-5: Each invocation is in the partition of its ID and its key, and all partitions end with the same configuration.
 */

import {
  partitionOfId,
  routeToPartition,
  callRoutingKey,
  type PartitionLayout,
  type PartitionMessagesRecord,
  type Tables,
} from "@holdfast/engine";

import type { AppliedRecord } from "./durable-state.ts";
import { isSameBytes } from "./entries.ts";
import type { Monitor } from "./monitor.ts";
import { RemoteCalls, type MonitoredPartition } from "./remote-calls.ts";
import { SharedLimits } from "./shared-limits.ts";
import type { WorldEvent } from "./world-event.ts";

/** All durable messages of one direction, and the number of them that the receiver has durably applied. */
type Link = { readonly messages: Uint8Array[]; applied: number };

export class PartitionExchange {
  readonly #layout: PartitionLayout;
  readonly #links = new Map<string, Link>();
  readonly #calls = new RemoteCalls((from, to) => this.#link(from, to));
  readonly #limits = new SharedLimits();
  #configuration: string | undefined;

  constructor(layout: PartitionLayout) {
    this.#layout = layout;
  }

  monitorOf(side: MonitoredPartition): Monitor {
    this.#limits.add(side);
    // A growth can leave messages in the new outboxes.
    const { partitions } = side.durable.tables;
    for (const to of partitions.others)
      for (let number = 1; number < partitions.link(to).tail; number++)
        this.#link(side.partition, to).messages.push(partitions.message(to, number));
    return {
      ids: [],
      follow: (step) => this.#follow(side, step),
      observe: (event) => this.#observe(side, event),
      atRest: ({ tables }) => this.#checkConfiguration(side, tables),
    };
  }

  #link(from: number, to: number): Link {
    const link = this.#links.get(`${from} ${to}`) ?? { messages: [], applied: 0 };
    this.#links.set(`${from} ${to}`, link);
    return link;
  }

  #observe(side: MonitoredPartition, event: WorldEvent): void {
    if (!("other" in event)) return;
    const { partition } = side;
    const { kind, other, last } = event;
    const link =
      kind === "messages-acknowledged" ? this.#link(other, partition) : this.#link(partition, other);
    const limit = kind === "messages-sent" ? link.messages.length : link.applied;
    side.checker.holds(
      kind === "messages-resumed" ? "PAR-2" : "PAR-1",
      last <= limit,
      () =>
        `partition ${partition} emitted ${kind} at message ${last} for partition ${other}, but only ${limit} are durable`,
    );
  }

  #follow(side: MonitoredPartition, step: AppliedRecord): void {
    const { body } = step.record;
    if (body.kind === "receive") this.#receive(side, body, step);
    for (const { to, bytes } of step.sent) this.#link(side.partition, to).messages.push(bytes);
    this.#calls.follow(side, step);
    this.#limits.follow(side, step);
    for (const { id, target, idempotencyKey } of step.created) {
      const place = callRoutingKey(this.#layout, { ...target, idempotencyKey });
      const owner = place === undefined ? side.partition : routeToPartition(this.#layout, place);
      side.checker.holds(
        "PAR-5",
        owner === side.partition && partitionOfId(this.#layout, id) === side.partition,
        () => `partition ${side.partition} created ${id}, which belongs to another partition`,
      );
    }
  }

  #receive(
    side: MonitoredPartition,
    { from, first, messages }: PartitionMessagesRecord,
    { outcome, effects }: AppliedRecord,
  ): void {
    const { partition } = side;
    const link = this.#link(from, partition);
    const { head, received } = side.durable.tables.partitions.link(from);
    const name = `partition ${partition} received message ${first} of partition ${from}`;
    const before = link.applied;
    side.checker.holds(
      "PAR-1",
      head - 1 <= this.#link(partition, from).applied,
      () => `partition ${partition} removed message ${head - 1}, which partition ${from} has not applied`,
    );
    // A late batch can repeat messages, but it never skips any unless an earlier batch was rejected before it reached the log.
    if (first > before + 1) {
      side.checker.holds(
        "PAR-2",
        !outcome.ok && received === before,
        () => `${name} after message ${before}`,
      );
      return;
    }
    const fresh = messages.slice(before + 1 - first).map(({ bytes }) => bytes);
    link.applied += fresh.length;
    side.checker.holds(
      "PAR-2",
      fresh.every((bytes, index) => isSameBytes(bytes, link.messages[before + index] ?? new Uint8Array(0))),
      () => `${name}, but the batch differs from the messages in the sender's log`,
    );
    side.checker.holds(
      "PAR-2",
      outcome.ok && received === link.applied && (fresh.length > 0 || effects.length === 0),
      () =>
        `${name} with ${fresh.length} new messages after message ${before}, but it has ${effects.length} effects and ends at message ${received}`,
    );
  }

  #checkConfiguration(side: MonitoredPartition, { deployments, limitRules, partitions }: Tables): void {
    const own = JSON.stringify([
      partitions.configVersion,
      [...deployments.all()].map(([id, { url }]) => `${id} ${url}`).sort(),
      [...limitRules].map(([pattern, { version }]) => `${pattern} ${version}`).sort(),
    ]);
    this.#configuration ??= own;
    side.checker.holds(
      "PAR-5",
      own === this.#configuration,
      () =>
        `partition ${side.partition} has the configuration ${own}, but partition 0 has ${this.#configuration}`,
    );
  }
}
