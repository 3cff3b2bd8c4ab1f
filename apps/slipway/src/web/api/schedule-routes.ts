import { z } from "zod";

import { RUN_HISTORY_MAX } from "../../model/schedules/schedule-state.ts";
import {
  apiRoute,
  ENVIRONMENT_API_PATH,
  resolveEnvironmentId,
  type ApiBackend,
  type ApiRoute,
} from "./route.ts";

const RUNS_PATH = `${ENVIRONMENT_API_PATH}/schedules/{name}/runs`;

export function scheduledRunRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { views } = product;
  return [
    apiRoute("GET", RUNS_PATH, {
      summary: `Returns a scheduled command's current run as \`running\`, and its last ${RUN_HISTORY_MAX} completed \`runs\`, newest first.`,
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) =>
        product.scheduledRuns({
          environmentId: await resolveEnvironmentId(views, params, scope),
          name: params.name,
        }),
    }),
    apiRoute("POST", RUNS_PATH, {
      summary:
        "Starts a scheduled command now, and returns the run. Responds with 409 if the command is running or paused.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({}),
      status: 202,
      handle: async ({ params, actor, scope }) => {
        const environmentId = await resolveEnvironmentId(views, params, scope);
        return product.startManualRun({ environmentId, name: params.name }, actor);
      },
    }),
  ];
}
