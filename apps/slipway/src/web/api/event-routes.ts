import { z } from "zod";

import type { Scope } from "../../model/scope.ts";
import { eventStream, type StreamedEvent } from "./event-stream.ts";
import { count } from "./fields.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

/** The route for the live event stream. */
export function eventRoutes({ events, presence }: Product): readonly Route[] {
  /** Ends when the database becomes unavailable. The client then reconnects and receives an error that explains the outage. */
  async function* follow(after: number, signal: AbortSignal, scope: Scope): AsyncGenerator<StreamedEvent> {
    const all = events.follow(after, signal, scope);
    for (;;) {
      const next = await presence.ifThere(all.next());
      if (next?.done !== false) break;
      yield { id: String(next.value.seq), data: next.value };
    }
    void all.return(undefined); // Not awaited, because it may block on the database.
  }
  return [
    route({
      method: "GET",
      path: "/v1/events",
      summary: "Server-sent events: every change of what there is. They go on after `Last-Event-ID`.",
      role: "read",
      scope: "list",
      query: z.strictObject({
        after: count.exactOptional().describe("The last event that you know. Default: only what is to come."),
      }),
      handle: async ({ query, headers, scope }) => {
        const known = Number.parseInt(headers.get("last-event-id") ?? "", 10);
        const after = Number.isNaN(known) ? (query.after ?? (await events.latest())) : known;
        return eventStream((signal) => follow(after, signal, scope), { firstId: String(after) });
      },
    }),
  ];
}
