import { z } from "zod";

import { LINK_MODES } from "../../model/project-settings.ts";
import { apiRoute, type ApiBackend, type ApiRoute } from "./route.ts";

const settingsBody = z.strictObject({
  links: z
    .enum(LINK_MODES)
    .exactOptional()
    .describe(
      'With "by-name", the links of previews reach environments of the same name, and never production.',
    ),
  buildIdentity: z
    .boolean()
    .exactOptional()
    .describe("Whether builds get the application's address, environment and commit."),
});

export function projectSettingsRoutes({ projectSettings }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("GET", "/v1/projects/{project}/settings", {
      summary: "Returns the project's settings for links and builds.",
      role: "read",
      scope: "project",
      handle: ({ params }) => projectSettings.read(params.project),
    }),
    apiRoute("PUT", "/v1/projects/{project}/settings", {
      summary: "Changes the given settings for future deployments. Creates the project if needed.",
      role: "deploy",
      scope: "project",
      body: settingsBody,
      query: z.strictObject({}),
      handle: ({ params, body, actor }) => projectSettings.change(params.project, body, actor),
    }),
  ];
}
