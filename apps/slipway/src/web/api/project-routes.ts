import { z } from "zod";

import { requestsDeletionDelay } from "../../model/deletion-delay.ts";
import {
  durationSchema,
  revisionRouteOptions,
  environmentRevisionField,
  nameSchema,
  reasonSchema,
  countSchema,
  ENVIRONMENT_API_PATH,
  resolveEnvironmentId,
  apiRoute,
  type ApiBackend,
  type ApiRoute,
} from "./route.ts";

const rollBackBody = z.strictObject({
  /** The deployment that was live when the user requested the rollback. It ensures that repeated clicks roll back only once. */
  seen: nameSchema
    .exactOptional()
    .describe(
      "The deployment that you expect to be live. If a different one is live, the request has no effect.",
    ),
  seenCanary: nameSchema
    .nullable()
    .exactOptional()
    .describe(
      "The canary that you saw in `plan.canary`, or null if there was none. If it has ended since, the live version stays live.",
    ),
  ifRevision: environmentRevisionField,
  from: nameSchema
    .exactOptional()
    .describe("The deployment to leave. If it is neither live nor in flight, the request has no effect."),
  to: nameSchema
    .exactOptional()
    .describe("Default: the live deployment during a canary, and the previous one otherwise."),
  pauseDeployments: z
    .boolean()
    .exactOptional()
    .describe("Also pauses the project's automatic deployments, so that no new commit replaces the version."),
  reason: reasonSchema,
});

export function projectRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { views, deletions } = product;
  return [
    apiRoute("GET", "/v1/projects", {
      summary: "Lists projects with their environments and live deployments.",
      role: "read",
      scope: "list",
      handle: async ({ scope }) => ({ projects: await views.within(scope).projects() }),
    }),
    apiRoute("DELETE", "/v1/projects/{project}", {
      summary:
        "Takes a project offline immediately and schedules its deletion. You can restore it until then.",
      role: "admin",
      scope: "project",
      query: z.strictObject({
        after: durationSchema
          .exactOptional()
          .describe('How long the project can be restored. Default: "72h".'),
        reason: reasonSchema,
        ifRevision: environmentRevisionField.describe(
          "The project's `revision` from `GET /v1/projects`. If it has changed, the request is rejected with 409.",
        ),
      }),
      status: 202,
      handle: ({ params, query: { after, ...rest }, actor }) =>
        deletions.delete(params.project, actor, after === undefined ? rest : { ...rest, afterMs: after }),
    }),
    apiRoute("POST", "/v1/projects/{project}/restore", {
      summary: "Cancels the deletion of a project and restarts its live deployments.",
      role: "admin",
      scope: "project",
      handle: ({ params, actor }) => deletions.restore(params.project, actor),
    }),
    ...rollbackRoutes(product),
    ...environmentRoutes(product),
  ];
}

function rollbackRoutes({ views, environments }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("POST", `${ENVIRONMENT_API_PATH}/rollback`, {
      summary:
        "Routes traffic back to an earlier deployment. During a canary, returns to the live deployment.",
      role: "deploy",
      scope: "project",
      body: rollBackBody,
      handle: async ({ params, body, actor, scope }) => {
        const environmentId = await resolveEnvironmentId(views, params, scope);
        for (const id of [body.from, body.to])
          if (id !== undefined) await views.within(scope).requireDeployment(id);
        return environments.withPlan(environmentId, () =>
          environments.rollBack(environmentId, { ...body, actor }),
        );
      },
    }),
    apiRoute("GET", `${ENVIRONMENT_API_PATH}/rollback-preview`, {
      summary: "Describes what a rollback would do, and warns if the newest attempt is not live.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) =>
        environments.previewRollback(await resolveEnvironmentId(views, params, scope)),
    }),
    apiRoute("GET", `${ENVIRONMENT_API_PATH}/rollback-targets`, {
      summary: "Lists up to 50 earlier versions, in the order in which repeated rollbacks would reach them.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({
        deployments: await views.rollbackTargets(await resolveEnvironmentId(views, params, scope)),
      }),
    }),
  ];
}

function environmentRoutes({ views, environments }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("POST", `${ENVIRONMENT_API_PATH}/stop`, {
      summary: "Stops the live deployment. Requests receive an offline page.",
      role: "deploy",
      scope: "project",
      ...revisionRouteOptions,
      handle: async ({ params, body, actor, scope }) =>
        environments.stop(await resolveEnvironmentId(views, params, scope), actor, body),
    }),
    apiRoute("POST", `${ENVIRONMENT_API_PATH}/wake`, {
      summary: "Starts the live deployment if it is stopped.",
      role: "deploy",
      scope: "project",
      ...revisionRouteOptions,
      handle: async ({ params, body, actor, scope }) => {
        const environmentId = await resolveEnvironmentId(views, params, scope);
        return environments.withPlan(environmentId, () =>
          environments.wake(environmentId, { ...body, actor }),
        );
      },
    }),
    apiRoute("POST", `${ENVIRONMENT_API_PATH}/unpin`, {
      summary:
        "Releases the hold that a rollback sets, so that deployments created before the rollback can go live.",
      role: "deploy",
      scope: "project",
      ...revisionRouteOptions,
      handle: async ({ params, body, actor, scope }) =>
        environments.unpin(await resolveEnvironmentId(views, params, scope), actor, body),
    }),
    apiRoute("GET", `${ENVIRONMENT_API_PATH}/history`, {
      summary: "Lists the environment's traffic switches, newest first.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({
        history: await views.history(await resolveEnvironmentId(views, params, scope)),
      }),
    }),
  ];
}

export function previewRoutes({ views, environments }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("DELETE", ENVIRONMENT_API_PATH, {
      summary: "Stops a preview environment and deletes all its data.",
      role: "deploy",
      scope: "project",
      query: z.object({
        after: z
          .string()
          .refine(
            (after) => !requestsDeletionDelay(after),
            "The deletion of a preview cannot be delayed. Nothing was deleted. To delete the preview immediately and permanently, omit this parameter.",
          )
          .exactOptional()
          .describe("Must be zero. Unlike a project, a preview is deleted immediately and permanently."),
        reason: reasonSchema,
      }),
      status: 204,
      handle: async ({ params, query, actor, scope }) => {
        const { after: _, ...options } = query;
        const environmentId = await resolveEnvironmentId(views, params, scope);
        await environments.removePreview(environmentId, actor, options);
      },
    }),
  ];
}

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

export function trafficRoutes({ views, traffic }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("GET", `${ENVIRONMENT_API_PATH}/traffic`, {
      summary: "Returns the environment's requests, errors and latency over time, and its traffic switches.",
      role: "read",
      scope: "project",
      query: rangeQuery(120, 1_000),
      handle: async ({ params, query, scope }) =>
        traffic.of(await resolveEnvironmentId(views, params, scope), query),
    }),
    apiRoute("GET", "/v1/traffic", {
      summary: "Returns a short series of requests, errors and latency for every environment.",
      role: "read",
      scope: "list",
      query: rangeQuery(25, 100),
      handle: ({ query, scope }) => traffic.overview(scope, query),
    }),
  ];
}
