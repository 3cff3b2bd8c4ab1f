/**
 * Checks a world with several partitions. Each partition has all the monitors of a single engine, including its own reference
 * model. `PartitionExchange` checks what happens between the partitions.
 */

import { partitionOfId, type PartitionLayout } from "@holdfast/engine";

import { grow } from "../model/growth.ts";
import { layoutOf } from "../world/partitions/partition-network.ts";
import type { PartitionTuning } from "../world/tuning.ts";
import type { InvocationHistory } from "./durable-state.ts";
import { checkGrowth } from "./growth.ts";
import { emptySharedHistory, Invariants, type InvariantsOptions } from "./invariants.ts";
import type { Monitor, FinalState } from "./monitor.ts";
import { PartitionExchange } from "./partition-exchange.ts";
import { PredictionMonitor } from "./predictions.ts";
import type { MonitoredPartition } from "./remote-calls.ts";
import type { EventOf, WorldEvent } from "./world-event.ts";

export class PartitionedInvariants {
  #layout: PartitionLayout;
  /** Before a growth, the monitors of a future partition follow the partition from which it will take its rows. */
  readonly #partitions: readonly Invariants[];
  readonly #sides: MonitoredPartition[] = [];
  /** The exchange's monitor for each partition that exists. */
  #exchange: readonly Monitor[];

  constructor(options: InvariantsOptions, tuning: PartitionTuning) {
    this.#layout = layoutOf(tuning);
    const shared = emptySharedHistory();
    this.#partitions = tuning.aheadMs.map(
      (_, partition) =>
        new Invariants(
          {
            ...options,
            further: (durable, checker) => {
              this.#sides.push({ partition, durable, checker });
              const exchange: Monitor = {
                ids: ["PAR-1", "PAR-2", "PAR-3", "PAR-4", "PAR-5", "PAR-8"],
                follow: (step) => this.#exchange[partition]?.follow?.(step),
                observe: (...told) => this.#exchange[partition]?.observe?.(...told),
                atRest: (finalState) => this.#exchange[partition]?.atRest?.(finalState),
              };
              const predictions = tuning.isPredictable ? [new PredictionMonitor(checker, durable)] : [];
              return [exchange, ...predictions, ...options.further(durable, checker)];
            },
          },
          shared,
        ),
    );
    this.#exchange = this.#newExchange();
  }

  #newExchange(): Monitor[] {
    const exchange = new PartitionExchange(this.#layout);
    return this.#sides.slice(0, this.#layout.count).map((side) => exchange.monitorOf(side));
  }

  #grow({ layout, rows, position, queuePositions }: EventOf<"grown">): void {
    checkGrowth(this.#sides.slice(0, this.#layout.count), layout, rows);
    const models = this.#partitions.flatMap(({ modelState }) => modelState ?? []);
    grow(models, this.#layout.count, layout, queuePositions);
    this.#layout = layout;
    this.#exchange = [];
    for (const [partition, own] of rows.entries()) this.#partitions[partition]?.adopt(own, position);
    this.#exchange = this.#newExchange();
  }

  get checks(): ReadonlyMap<string, number> {
    const sums = new Map<string, number>();
    for (const { checks } of this.#partitions)
      for (const [id, count] of checks) sums.set(id, (sums.get(id) ?? 0) + count);
    return sums;
  }

  account(id: string): InvocationHistory | undefined {
    return this.#partitions[partitionOfId(this.#layout, id) ?? 0]?.account(id);
  }

  /** An event of a handler or a client goes to the owner of its invocation, or to all partitions if it has none. */
  observe(event: WorldEvent, at: number, partition: number | undefined): void {
    if (event.kind === "grown") this.#grow(event);
    const id = "invocation" in event ? event.invocation : undefined;
    const owner = partition ?? (id === undefined ? undefined : partitionOfId(this.#layout, id));
    for (const [each, invariants] of this.#partitions.entries())
      if (owner === undefined || owner === each % this.#layout.count) invariants.observe(event, at);
  }

  atRest(finalState: FinalState, partition: number): void {
    this.#partitions[partition]?.atRest(finalState);
  }
}
