import { z } from "zod";

import { labelsOf, workerLog } from "../../model/workers.ts";
import { RefusedError } from "../../operations/core.ts";
import type { LogView } from "../../operations/logs.ts";
import { eventStream, type StreamedEvent } from "./event-stream.ts";
import { limit } from "./fields.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const LINES = 200;

/** Routes for build and instance logs. */
export function logRoutes({ views, logs }: Product): readonly Route[] {
  return [
    route({
      method: "GET",
      path: "/v1/deployments/{deployment}/logs",
      summary:
        "Returns the build log or an instance log. With `follow`, streams new lines as server-sent events.",
      role: "read",
      scope: "deployment",
      query: z.strictObject({
        source: z
          .string()
          .default("build")
          .describe(
            '"build", a region name, or "worker.NAME" ("worker.NAME.2" for a worker\'s second instance). Default: "build".',
          ),
        lines: limit.default(LINES).describe(`Default: ${LINES}.`),
        before: z
          .string()
          .exactOptional()
          .describe("Pagination cursor: the `older` value of the previous response."),
        follow: z.enum(["true", "false"]).default("false"),
      }),
      handle: async ({ params, query, headers }) => {
        const { deployment } = params;
        const detail = await views.deployment(deployment);
        if (detail === undefined)
          throw new RefusedError("not_found", `There is no deployment ${deployment}.`);
        const { source, lines, before } = query;
        const labels = labelsOf(detail.workers);
        if (source.startsWith(workerLog("")) && !labels.map(workerLog).includes(source))
          throw new RefusedError(
            "not_found",
            `${deployment} has no such process. Available processes: ${["web", ...labels].join(", ")}.`,
          );
        const after = headers.get("last-event-id");
        const first =
          after === null ? logs.read(deployment, source, lines, before) : { lines: [], end: after };
        if (query.follow === "false") return first;
        const { end } = first;
        return eventStream((signal) =>
          streamed(
            first,
            logs.follow(deployment, source, { signal, ...(end === undefined ? {} : { after: end }) }),
          ),
        );
      },
    }),
  ];
}

async function* streamed(first: LogView, next: AsyncGenerator<LogView>): AsyncGenerator<StreamedEvent> {
  const eventOf = ({ lines, end }: LogView): StreamedEvent => ({
    data: { lines },
    ...(end === undefined ? {} : { id: end }),
  });
  if (first.lines.length > 0) yield eventOf(first);
  for await (const page of next) yield eventOf(page);
}
