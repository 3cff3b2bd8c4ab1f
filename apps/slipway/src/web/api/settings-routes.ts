import { z } from "zod";

import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const isSecret = z.boolean().default(true).describe("A secret is never shown again. Default: true.");

/** Routes of what belongs to an environment: variables and host names. */
export function settingsRoutes({ views, variables, domains }: Product): readonly Route[] {
  const idOf = async (place: { readonly project: string; readonly environment: string }): Promise<string> =>
    (await views.place(place.project, place.environment)).environmentId;
  return [
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/variables",
      summary: "The environment's variables, without the values of secrets.",
      role: "read",
      handle: async ({ params }) => ({ variables: await variables.list(params) }),
    }),
    route({
      method: "POST",
      path: "/v1/projects/{project}/environments/{environment}/variables",
      summary: "Takes all variables of a `.env` file, for the next deployment.",
      role: "deploy",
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
      body: z.strictObject({ value: z.string(), isSecret }),
      handle: async ({ params, body, actor }) =>
        variables.set(params, [{ name: params.variable, ...body }], actor),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}/environments/{environment}/variables/{variable}",
      summary: "Removes a variable, for the next deployment.",
      role: "deploy",
      handle: async ({ params, actor }) => variables.remove(params, params.variable, actor),
    }),
    route({
      method: "GET",
      path: "/v1/projects/{project}/environments/{environment}/domains",
      summary: "The environment's own host names, with their certificates.",
      role: "read",
      handle: async ({ params }) => ({ domains: await domains.list(await idOf(params)) }),
    }),
    route({
      method: "PUT",
      path: "/v1/projects/{project}/environments/{environment}/domains/{host}",
      summary: "Leads a host name to the environment. Repeat it to order a missing certificate at once.",
      role: "deploy",
      handle: async ({ params, actor }) => domains.add(await idOf(params), params.host, actor),
    }),
    route({
      method: "DELETE",
      path: "/v1/projects/{project}/environments/{environment}/domains/{host}",
      summary: "Takes a host name away.",
      role: "deploy",
      handle: async ({ params, actor }) => domains.remove(await idOf(params), params.host, actor),
    }),
  ];
}
