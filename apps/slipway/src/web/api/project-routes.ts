import { z } from "zod";

import type { TokenScope } from "../../model/token-scope.ts";
import type { ApiBackend } from "./api-backend.ts";
import type { EnvironmentName } from "./client.ts";
import { durationSchema, guardBody, ifRevision, nameSchema, reasonSchema } from "./field-schemas.ts";
import { route, type ApiRoute } from "./route.ts";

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
  ifRevision,
  to: nameSchema
    .exactOptional()
    .describe("Default: the live deployment during a canary, and the previous one otherwise."),
  reason: reasonSchema.exactOptional(),
});

/** Routes for projects and their environments. */
export function projectRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { views, deletions } = product;
  return [
    route({
      method: "GET",
      path: "/v1/projects",
      summary: "Lists projects with their environments and live deployments.",
      role: "read",
      scope: "list",
      handle: async ({ scope }) => ({ projects: await views.within(scope).projects() }),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}",
      summary:
        "Takes a project offline immediately and schedules its deletion. You can restore it until then.",
      role: "admin",
      scope: "project",
      query: z.strictObject({
        after: durationSchema
          .exactOptional()
          .describe('How long the project can be restored. Default: "72h".'),
        reason: reasonSchema.exactOptional(),
        ifRevision: ifRevision.describe(
          "The project's `revision` from `GET /v1/projects`. If it has changed, the request is rejected with 409.",
        ),
      }),
      status: 202,
      handle: ({ params, query: { after, ...rest }, actor }) =>
        deletions.delete(params.project, actor, after === undefined ? rest : { ...rest, afterMs: after }),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/restore",
      summary: "Cancels the deletion of a project and restarts its live deployments.",
      role: "admin",
      scope: "project",
      handle: ({ params, actor }) => deletions.restore(params.project, actor),
    }),
    ...rollbackRoutes(product),
    ...environmentRoutes(product),
  ];
}

async function findEnvironmentId(
  { views }: ApiBackend,
  { project, environment }: Required<EnvironmentName>,
  scope: TokenScope,
): Promise<string> {
  return (await views.within(scope).place(project, environment)).environmentId;
}

function rollbackRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { views, environments } = product;
  return [
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/rollback",
      summary:
        "Routes traffic back to an earlier deployment. During a canary, returns to the live deployment.",
      role: "deploy",
      scope: "project",
      body: rollBackBody,
      handle: async ({ params, body, actor, scope }) => {
        const environmentId = await findEnvironmentId(product, params, scope);
        if (body.to !== undefined) await views.within(scope).requireDeployment(body.to);
        return environments.withPlan(environmentId, () =>
          environments.rollBack(environmentId, { ...body, actor }),
        );
      },
    }),
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/rollback-targets",
      summary: "Lists up to 50 earlier versions, in the order in which repeated rollbacks would reach them.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({
        deployments: await views.rollbackTargets(await findEnvironmentId(product, params, scope)),
      }),
    }),
  ];
}

function environmentRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { views, environments } = product;
  return [
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/stop",
      summary: "Stops the live deployment. Requests receive an offline page.",
      role: "deploy",
      scope: "project",
      ...guardBody,
      handle: async ({ params, body, actor, scope }) =>
        environments.stop(await findEnvironmentId(product, params, scope), actor, body),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/wake",
      summary: "Starts the live deployment if it is stopped.",
      role: "deploy",
      scope: "project",
      ...guardBody,
      handle: async ({ params, body, actor, scope }) => {
        const environmentId = await findEnvironmentId(product, params, scope);
        return environments.withPlan(environmentId, () =>
          environments.wake(environmentId, { ...body, actor }),
        );
      },
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/unpin",
      summary:
        "Releases the hold that a rollback sets, so that deployments created before the rollback can go live.",
      role: "deploy",
      scope: "project",
      ...guardBody,
      handle: async ({ params, body, actor, scope }) =>
        environments.unpin(await findEnvironmentId(product, params, scope), actor, body),
    }),
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/history",
      summary: "Lists the environment's traffic switches, newest first.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({
        history: await views.history(await findEnvironmentId(product, params, scope)),
      }),
    }),
  ];
}
