import { z } from "zod";

import type { TokenScope } from "../../model/token-scope.ts";
import { eventStream, type StreamedEvent } from "./event-stream.ts";
import { countSchema } from "./field-schemas.ts";
import { type ApiBackend, type ApiRoute, route } from "./route.ts";

/** The route for the live event stream. */
export function eventRoutes({ events, presence }: ApiBackend): readonly ApiRoute[] {
  /**
   * Yields events until the database becomes unavailable. The client then reconnects and receives an error that explains the
   * outage.
   */
  async function* follow(
    after: number,
    signal: AbortSignal,
    scope: TokenScope,
  ): AsyncGenerator<StreamedEvent> {
    const all = events.follow(after, signal, scope);
    for (;;) {
      const next = await presence.ifAvailable(all.next());
      if (next?.done !== false) break;
      yield { id: String(next.value.seq), data: next.value };
    }
    void all.return(undefined); // Not awaited, because closing the generator may block on the database.
  }
  return [
    route("GET", "/v1/events", {
      summary: "Streams all changes as server-sent events. Send `Last-Event-ID` to resume a stream.",
      role: "read",
      scope: "list",
      query: z.strictObject({
        after: countSchema
          .exactOptional()
          .describe("The ID of the last event that you received. Default: only new events are sent."),
      }),
      handle: async ({ query, headers, scope }) => {
        const known = Number.parseInt(headers.get("last-event-id") ?? "", 10);
        const after = Number.isNaN(known) ? (query.after ?? (await events.latest())) : known;
        return eventStream((signal) => follow(after, signal, scope), { firstId: String(after) });
      },
    }),
  ];
}
