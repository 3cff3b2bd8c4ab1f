import type { Page, QueuedDelivery, WebhookQueueChange, WebhookQueueFilter } from "@holdfast/protocol";

import type { Transport } from "../transport.ts";

/** Manages the webhook deliveries that could not be verified when they arrived. */
export class WebhookQueueAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Iterates over the matching deliveries, oldest first. */
  async *each(filter: WebhookQueueFilter = {}): AsyncGenerator<QueuedDelivery, void, undefined> {
    let cursor: string | undefined;
    do {
      const page = await this.#transport.json<Page<QueuedDelivery>>(["webhook-queue"], {
        query: { ...filter, cursor },
      });
      yield* page.items;
      cursor = page.nextCursor;
    } while (cursor !== undefined);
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
