import { z } from "zod";

import type { Scope } from "../../model/scope.ts";
import type { PlaceName } from "./client.ts";
import { duration, name, reason } from "./fields.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const rollBackBody = z.strictObject({
  /** The deployment that was live when the user asked. It makes repeated clicks roll back only once. */
  seen: name
    .exactOptional()
    .describe("What was live when you looked. If something else is by now, nothing changes."),
  to: name.exactOptional().describe("Default: what was live before."),
  reason: reason.exactOptional(),
});

/** Routes for projects and their environments. */
export function projectRoutes(product: Product): readonly Route[] {
  const { views, deletions } = product;
  return [
    route({
      method: "GET",
      path: "/v1/projects",
      summary: "All projects with their environments, and what is live in them.",
      role: "read",
      scope: "list",
      handle: async ({ scope }) => ({ projects: await views.within(scope).projects() }),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}",
      summary: "Takes a project off the net at once, and deletes it later. Until then it can be restored.",
      role: "admin",
      scope: "project",
      query: z.strictObject({
        after: duration.exactOptional().describe('Time in which it can be restored. Default: "72h".'),
        reason: reason.exactOptional(),
      }),
      status: 202,
      handle: ({ params, query: { after, ...rest }, actor }) =>
        deletions.delete(params.project, actor, after === undefined ? rest : { ...rest, afterMs: after }),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/restore",
      summary: "Takes the deletion of a project back. What was live is live again soon.",
      role: "admin",
      scope: "project",
      handle: ({ params, actor }) => deletions.restore(params.project, actor),
    }),
    ...environmentRoutes(product),
  ];
}

function environmentRoutes({ views, environments }: Product): readonly Route[] {
  const idOf = async ({ project, environment }: Required<PlaceName>, scope: Scope): Promise<string> =>
    (await views.within(scope).place(project, environment)).environmentId;
  return [
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/rollback",
      summary: "Leads visitors back to an earlier deployment.",
      role: "deploy",
      scope: "project",
      body: rollBackBody,
      handle: async ({ params, body, actor, scope }) => {
        const environmentId = await idOf(params, scope);
        if (body.to !== undefined) await views.within(scope).requireDeployment(body.to);
        return environments.rollBack(environmentId, { ...body, actor });
      },
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/stop",
      summary: "Stops what is live. Visitors are told so.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) => environments.stop(await idOf(params, scope), actor),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/wake",
      summary: "Starts again what is live.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) => environments.wake(await idOf(params, scope), { actor }),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/unpin",
      summary: "Ends the hold after a roll back, so that deployments that had begun before it go live again.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) => environments.unpin(await idOf(params, scope), actor),
    }),
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/history",
      summary: "What was live, newest first.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({ history: await views.history(await idOf(params, scope)) }),
    }),
  ];
}
