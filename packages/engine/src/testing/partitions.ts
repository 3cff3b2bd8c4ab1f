/** Several partitions whose messages the test delivers. Each partition is a `World`. */
import {
  formatInvocationId,
  hashPartitionKey,
  deriveRawInvocationId,
  type ServiceManifest,
} from "@holdfast/protocol";

import { assert, must } from "../assert.ts";
import { hashText } from "../hash.ts";
import {
  evenLayout,
  remapKeyToOwnSlot,
  partitionOfId,
  routeToPartition,
  callRoutingKey,
  type PartitionLayout,
} from "../partition-placement.ts";
import type { Invocation } from "../rows.ts";
import { pendingPermitRecounts } from "../rules/dispatch/partition-permit-exchange.ts";
import type { Attempt } from "./attempt.ts";
import { parseAddress, type Address } from "./manifest-builders.ts";
import { World, type InvokeOptions, type RegisterOptions, type WorldOptions } from "./test-world.ts";

/** Creates IDs in the format of the server, because their partition keys determine the owner. */
class PartitionWorld extends World {
  #count = 0;

  override idOf(target: Address, idempotencyKey: string | undefined): string {
    const placement = must(this.tables.partitions.placement, "placement");
    const unique = `${placement.partition}.${++this.#count}`;
    const place = callRoutingKey(placement, { ...target, idempotencyKey });
    const key =
      place === undefined ? remapKeyToOwnSlot(placement, hashPartitionKey(unique)) : hashPartitionKey(place);
    const name = idempotencyKey === undefined ? unique : JSON.stringify([target, idempotencyKey]);
    const uuid = new Uint32Array([1, 2, 3, 4].map((part) => hashText(`${part}${name}`)));
    return formatInvocationId(deriveRawInvocationId(key, new Uint8Array(uuid.buffer)));
  }
}

export class Partitions {
  readonly layout: PartitionLayout;
  readonly worlds: readonly World[];

  constructor(
    count: number,
    services: readonly ServiceManifest[],
    options: Omit<WorldOptions, "services"> &
      Pick<RegisterOptions, "restate"> & { readonly pinned?: readonly string[] } = {},
  ) {
    this.layout = evenLayout(count, options.pinned);
    this.worlds = Array.from({ length: count }, (_, partition) => {
      const world = new PartitionWorld({ historic: true, ...options });
      world.must({ kind: "set-placement", placement: { ...this.layout, partition } });
      return world;
    });
    this.at(0).register(services, options);
    this.settle();
  }

  at(partition: number): World {
    return must(this.worlds[partition], `partition ${partition}`);
  }

  ownerOf(id: string): World {
    return this.at(must(partitionOfId(this.layout, id), `owner of ${id}`));
  }

  /** Returns an object key, workflow key or scope that belongs to a partition. */
  keyIn(partition: number, prefix = "k"): string {
    for (let number = 0; ; number++)
      if (routeToPartition(this.layout, prefix + number) === partition) return prefix + number;
  }

  /** Calls a handler as a client would. A call that any partition can run starts in partition 0. */
  invoke(address: string, options: InvokeOptions = {}): string {
    const as = this.at(0).idOf(
      { ...parseAddress(address), ...(options.scope === undefined ? {} : { scope: options.scope }) },
      options.idempotencyKey,
    );
    return this.ownerOf(as).invoke(address, { as, ...options });
  }

  attempt(id: string): Attempt {
    return this.ownerOf(id).attempt(id);
  }

  row(id: string): Readonly<Invocation> | undefined {
    return this.ownerOf(id).tables.invocations.get(id);
  }

  /** Applies up to `limit` messages of an outbox, starting with those that were already applied but not yet removed. */
  deliver(from: number, to: number, limit = Number.POSITIVE_INFINITY): void {
    const { partitions } = this.at(from).tables;
    const { head, tail } = partitions.link(to);
    const end = Math.min(tail, this.at(to).tables.partitions.link(from).received + 1 + limit);
    const messages = Array.from({ length: end - head }, (_, index) => ({
      bytes: partitions.message(to, head + index),
    }));
    this.at(to).must({
      kind: "receive",
      from,
      first: head,
      messages,
      acknowledged: partitions.link(to).received,
    });
  }

  /** The number of messages that their receivers have not applied. */
  get undelivered(): number {
    let count = 0;
    for (const [from, { tables }] of this.worlds.entries())
      for (const to of tables.partitions.others)
        count += tables.partitions.link(to).tail - 1 - this.at(to).tables.partitions.link(from).received;
    return count;
  }

  /** Delivers all messages and runs all slices, until none are left. */
  settle(): void {
    for (let round = 0; ; round++) {
      assert(round < 1_000, "the partitions keep sending messages");
      for (const world of this.worlds)
        for (const record of pendingPermitRecounts(world.tables)) world.must(record);
      for (const world of this.worlds) world.finishSlices();
      if (this.undelivered === 0) return;
      for (const [from, { tables }] of this.worlds.entries())
        for (const to of tables.partitions.others) this.deliver(from, to);
    }
  }

  /** Asserts that every partition recovers to its current state, from its checkpoint and from its whole log. */
  recover(): void {
    for (const world of this.worlds) {
      world.restart();
      world.checkpoint();
      world.restart();
      world.replayAll();
    }
  }
}
