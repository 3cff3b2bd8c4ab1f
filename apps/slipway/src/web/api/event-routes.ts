import { z } from "zod";

import { eventStream, type StreamedEvent } from "./event-stream.ts";
import { count } from "./fields.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

/** What happens, as it happens. */
export function eventRoutes({ events }: Product): readonly Route[] {
  async function* follow(after: number, signal: AbortSignal): AsyncGenerator<StreamedEvent> {
    for await (const event of events.follow(after, signal)) yield { id: String(event.seq), data: event };
  }
  return [
    route({
      method: "GET",
      path: "/v1/events",
      summary: "Server-sent events: every change of what there is. They go on after `Last-Event-ID`.",
      role: "read",
      query: z.strictObject({
        after: count.exactOptional().describe("The last event that you know. Default: only what is to come."),
      }),
      handle: async ({ query, headers }) => {
        const known = Number.parseInt(headers.get("last-event-id") ?? "", 10);
        const after = Number.isNaN(known) ? (query.after ?? (await events.latest())) : known;
        return eventStream((signal) => follow(after, signal), { firstId: String(after) });
      },
    }),
  ];
}
