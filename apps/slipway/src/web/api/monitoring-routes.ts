import { z } from "zod";

import { metricsText } from "./metrics.ts";
import { type ApiBackend, type ApiRoute, route } from "./route.ts";

const HEADERS = { "Content-Type": "text/plain; charset=utf-8", "Cache-Control": "no-store" };

/**
 * The probes and the metrics. The API listens only between recovery and shutdown, and the process exits if the engine fails,
 * so any response shows that Slipway is running. The probes need no token, so they reveal no details.
 */
export function monitoringRoutes(product: ApiBackend): readonly ApiRoute[] {
  return [
    route("GET", "/healthz", {
      summary: "Responds with 200 while Slipway is running.",
      role: "none",
      scope: "none",
      handle: () => Promise.resolve(new Response("ok\n", { headers: HEADERS })),
    }),
    route("GET", "/readyz", {
      summary:
        "Responds with 200 if Slipway accepts commands, and with 503 while its database is unavailable.",
      role: "none",
      scope: "none",
      query: z.strictObject({
        exclude: z.literal("database").exactOptional().describe("Ignores an outage of the database."),
      }),
      handle: ({ query }) =>
        Promise.resolve(
          query.exclude === undefined && product.presence.reason !== undefined
            ? new Response("The database is unavailable.\n", { status: 503, headers: HEADERS })
            : new Response("ok\n", { headers: HEADERS }),
        ),
    }),
    route("GET", "/metrics", {
      summary: "Returns metrics in the Prometheus text format.",
      role: "read",
      scope: "server",
      handle: async () => {
        const [inventory, machine] = await Promise.all([product.inventory(), product.machine()]);
        const headers = { ...HEADERS, "Content-Type": "text/plain; version=0.0.4; charset=utf-8" };
        const text = metricsText({ inventory, machine, traffic: product.traffic.totals });
        return new Response(text, { headers });
      },
    }),
  ];
}
