import type {
  DeletedEvents,
  DeleteEventsRequest,
  EventFilter,
  EventInfo,
  Page,
  RedeliveredEvents,
  RedeliverEventsRequest,
} from "@holdfast/protocol";

import type { Transport } from "../transport.ts";
import { allItems } from "./list-response.ts";

/** Manages the events that the server retains. */
export class EventAdmin {
  readonly #transport: Transport;

  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** Returns one page of events, ordered by scope, name, key and time. */
  list(
    filter: EventFilter = {},
    page: { readonly limit?: number | undefined; readonly cursor?: string | undefined } = {},
  ): Promise<Page<EventInfo>> {
    return this.#transport.json(["events"], { query: { ...filter, ...page } });
  }

  /** Iterates over the events of all pages. */
  each(filter: EventFilter = {}): AsyncGenerator<EventInfo, void, void> {
    return allItems((cursor) => this.list(filter, { cursor }));
  }

  /**
   * Deletes events, and removes them from the batches that have not started. Invocations keep the payloads that they received.
   *
   * @example await admin.events.delete({ key: customerId });
   */
  delete(request: DeleteEventsRequest): Promise<DeletedEvents> {
    return this.#transport.json(["events"], { method: "DELETE", query: request });
  }

  /**
   * Delivers events to one subscriber that has not received them. It is safe to repeat, unless `again` is set.
   *
   * @example await admin.events.redeliver({ name: "order/paid", missed: true, service: "receipts", handler: "send" });
   */
  redeliver(request: RedeliverEventsRequest): Promise<RedeliveredEvents> {
    return this.#transport.exchange("POST", ["events", "redeliver"], request);
  }
}
