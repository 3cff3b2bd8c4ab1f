import { z } from "zod";

import { countSchema, durationSchema } from "./field-schemas.ts";
import { type ApiBackend, type ApiRoute, ENVIRONMENT_PATH, resolveEnvId, route } from "./route.ts";

function rangeQuery(points: number, pointsMax: number) {
  return z.strictObject({
    last: durationSchema
      .exactOptional()
      .describe('The length of a range that ends now, such as "15m" or "7d". Default: "1h".'),
    from: countSchema.exactOptional().describe("The start of the range, instead of `last`."),
    to: countSchema.exactOptional().describe("The end of the range. Default: now."),
    points: countSchema
      .min(2)
      .max(pointsMax)
      .default(points)
      .describe(`The maximum number of intervals. Default: ${points}.`),
  });
}

/** Routes for the history of requests, errors and latency. */
export function trafficRoutes({ views, traffic }: ApiBackend): readonly ApiRoute[] {
  return [
    route("GET", `${ENVIRONMENT_PATH}/traffic`, {
      summary: "Returns the environment's requests, errors and latency over time, and its traffic switches.",
      role: "read",
      scope: "project",
      query: rangeQuery(120, 1_000),
      handle: async ({ params, query, scope }) => {
        const environmentId = await resolveEnvId(views, params, scope);
        return traffic.of(environmentId, query);
      },
    }),
    route("GET", "/v1/traffic", {
      summary: "Returns a short series of requests, errors and latency for every environment.",
      role: "read",
      scope: "list",
      query: rangeQuery(25, 100),
      handle: ({ query, scope }) => traffic.overview(scope, query),
    }),
  ];
}
