import { randomUUID } from "node:crypto";

import type { TrafficSample } from "../../model/traffic-counts.ts";
import type { TrafficBatch, EdgeSyncRequest } from "../../runtimes/kubernetes/edge/admin-protocol.ts";

/**
 * Delivers traffic samples to Slipway at most once. A batch is repeated until the Slipway process acknowledges it, and that
 * process ignores repetitions. A different process cannot know whether its predecessor stored the batch, so it never
 * receives that batch.
 */
export class TrafficOutbox {
  readonly #take: () => readonly TrafficSample[];
  #sent: { readonly session: string; readonly batch: TrafficBatch } | undefined = undefined;

  constructor(take: () => readonly TrafficSample[]) {
    this.#take = take;
  }

  /** Returns the batch to send, or undefined if all samples have been delivered. */
  next({ session, received }: Pick<EdgeSyncRequest, "session" | "received">): TrafficBatch | undefined {
    if (this.#sent?.session === session && this.#sent.batch.id !== received) return this.#sent.batch;
    const samples = this.#take();
    this.#sent = samples.length === 0 ? undefined : { session, batch: { id: randomUUID(), samples } };
    return this.#sent?.batch;
  }
}
