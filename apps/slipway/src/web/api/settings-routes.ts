import { z } from "zod";

import { countSchema } from "./field-schemas.ts";
import { type ApiBackend, type ApiRoute, ENVIRONMENT_PATH, resolveEnvId, route } from "./route.ts";

const isSecret = z
  .boolean()
  .default(true)
  .describe("The value of a secret cannot be read back. Default: true.");

const variableGuard = z.object({
  ifUnchangedSince: countSchema
    .exactOptional()
    .describe(
      "The newest `changedAt` in the list of variables. If a named variable is newer, the request is rejected with 409.",
    ),
});
const domainGuard = z.object({
  ifCreatedAt: countSchema
    .exactOptional()
    .describe(
      "The domain's `createdAt`. If the domain was removed since then, the request is rejected with 409.",
    ),
});

export function variableRoutes({ variables }: ApiBackend): readonly ApiRoute[] {
  return [
    route("GET", `${ENVIRONMENT_PATH}/variables`, {
      summary: "Lists the environment's variables. Secret values are omitted.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({ variables: await variables.list({ ...params, scope }) }),
    }),
    route("POST", `${ENVIRONMENT_PATH}/variables`, {
      summary: "Imports the variables of a `.env` file. They apply from the next deployment.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({ file: z.string().describe("The contents of the file."), isSecret }),
      query: variableGuard,
      handle: async ({ params, query, body: { file, ...options }, actor }) =>
        variables.import(params, file, { ...options, ...query, actor }),
    }),
    route("PUT", `${ENVIRONMENT_PATH}/variables/{variable}`, {
      summary: "Sets a variable for future deployments. Creates the project and environment if needed.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({ value: z.string(), isSecret }),
      query: variableGuard,
      handle: async ({ params, query, body, actor }) =>
        variables.set(params, [{ name: params.variable, ...body }], actor, query),
    }),
    route("DELETE", `${ENVIRONMENT_PATH}/variables/{variable}`, {
      summary: "Removes a variable from future deployments.",
      role: "deploy",
      scope: "project",
      query: variableGuard,
      handle: async ({ params, query, actor, scope }) =>
        variables.remove({ ...params, scope }, params.variable, actor, query),
    }),
  ];
}

export function domainRoutes({ views, domains }: ApiBackend): readonly ApiRoute[] {
  return [
    route("GET", `${ENVIRONMENT_PATH}/domains`, {
      summary: "Lists the environment's custom domains and their certificates.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({
        domains: await domains.list(await resolveEnvId(views, params, scope)),
      }),
    }),
    route("PUT", `${ENVIRONMENT_PATH}/domains/{host}`, {
      summary: "Adds a custom domain. Repeat the request to order a missing certificate immediately.",
      role: "deploy",
      scope: "project",
      query: domainGuard,
      handle: async ({ params, query, actor, scope }) =>
        domains.add(await resolveEnvId(views, params, scope), params.host, actor, scope, query),
    }),
    route("DELETE", `${ENVIRONMENT_PATH}/domains/{host}`, {
      summary: "Removes a custom domain.",
      role: "deploy",
      scope: "project",
      query: domainGuard,
      handle: async ({ params, query, actor, scope }) =>
        domains.remove(await resolveEnvId(views, params, scope), params.host, actor, query),
    }),
  ];
}
