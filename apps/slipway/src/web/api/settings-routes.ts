import { z } from "zod";

import type { Scope } from "../../model/scope.ts";
import type { PlaceName } from "./client.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const isSecret = z.boolean().default(true).describe("A secret is never shown again. Default: true.");

/** Routes for an environment's variables and host names. */
export function settingsRoutes({ views, variables, domains }: Product): readonly Route[] {
  const idOf = async ({ project, environment }: Required<PlaceName>, scope: Scope): Promise<string> =>
    (await views.within(scope).place(project, environment)).environmentId;
  return [
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/variables",
      summary: "The environment's variables, without the values of secrets.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({ variables: await variables.list({ ...params, scope }) }),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/variables",
      summary: "Takes all variables of a `.env` file, for the next deployment.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({ file: z.string().describe("The text of the file."), isSecret }),
      handle: async ({ params, body: { file, ...options }, actor }) =>
        variables.import(params, file, { ...options, actor }),
    }),
    route({
      method: "PUT",
      path: "/v1/projects/{project}/environments/{environment}/variables/{variable}",
      summary:
        "Sets a variable, for the next deployment. Makes the project and the environment if there are none.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({ value: z.string(), isSecret }),
      handle: async ({ params, body, actor }) =>
        variables.set(params, [{ name: params.variable, ...body }], actor),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}/environments/{environment}/variables/{variable}",
      summary: "Removes a variable, for the next deployment.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) =>
        variables.remove({ ...params, scope }, params.variable, actor),
    }),
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/domains",
      summary: "The environment's own host names, with their certificates.",
      role: "read",
      scope: "project",
      handle: async ({ params, scope }) => ({ domains: await domains.list(await idOf(params, scope)) }),
    }),
    route({
      method: "PUT",
      path: "/v1/projects/{project}/environments/{environment}/domains/{host}",
      summary: "Leads a host name to the environment. Repeat it to order a missing certificate at once.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) =>
        domains.add(await idOf(params, scope), params.host, actor, scope),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}/environments/{environment}/domains/{host}",
      summary: "Takes a host name away.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) =>
        domains.remove(await idOf(params, scope), params.host, actor),
    }),
  ];
}
