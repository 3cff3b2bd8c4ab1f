import type { ApiBackend } from "./api-backend.ts";
import { route, type ApiRoute } from "./route.ts";

/** Routes for preview environments. */
export function previewRoutes({ views, environments }: ApiBackend): readonly ApiRoute[] {
  return [
    route({
      method: "DELETE",
      path: "/v1/projects/{project}/environments/{environment}",
      summary: "Stops a preview environment and deletes all its data.",
      role: "deploy",
      scope: "project",
      status: 202,
      handle: async ({ params: { project, environment }, actor, scope }) => {
        const { environmentId } = await views.within(scope).place(project, environment);
        await environments.removePreview(environmentId, actor);
      },
    }),
  ];
}
