import type { QueuedDelivery, WebhookQueueChange, WebhookQueueFilter } from "@holdfast/protocol";

import type { Transport } from "../transport.ts";
import { allItems } from "./list-response.ts";

/** Manages the webhook deliveries that could not be verified when they arrived. */
export class WebhookQueueAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Iterates over the matching deliveries, oldest first. */
  each(filter: WebhookQueueFilter = {}): AsyncGenerator<QueuedDelivery, void, undefined> {
    return allItems((cursor) => this.#transport.json(["webhook-queue"], { query: { ...filter, cursor } }));
  }

  /** Verifies the matching rejected deliveries again. */
  retry(filter: WebhookQueueFilter = {}): Promise<WebhookQueueChange> {
    return this.#transport.exchange("POST", ["webhook-queue", "retry"], {}, { ...filter });
  }

  /** Deletes the matching deliveries. An empty filter is an error: pass "all" instead. */
  delete(filter: WebhookQueueFilter | "all"): Promise<WebhookQueueChange> {
    const query = filter === "all" ? { all: "true" } : { ...filter };
    return this.#transport.json(["webhook-queue"], { method: "DELETE", query });
  }
}
