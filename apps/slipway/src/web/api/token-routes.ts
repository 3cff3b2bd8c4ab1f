import { z } from "zod";

import { ROLES } from "../../model/roles.ts";
import type { AccessControl } from "./access.ts";
import { nameSchema } from "./field-schemas.ts";
import { type ApiBackend, type ApiRoute, route } from "./route.ts";

const STATUS_NO_CONTENT = 204;
const PROJECTS_MAX = 100;

const newToken = z.strictObject({
  name: nameSchema,
  role: z.enum(ROLES),
  projects: z
    .array(nameSchema)
    .min(1)
    .max(PROJECTS_MAX)
    .exactOptional()
    .describe(
      "Limits the token to the projects with these names. They need not exist yet. Default: no limit.",
    ),
});

/** Routes for tokens and browser sessions. */
export function tokenRoutes({ tokens }: ApiBackend, access: AccessControl): readonly ApiRoute[] {
  return [
    route("GET", "/v1/tokens", {
      summary: "Lists the tokens with their roles, their projects and the time of their last use.",
      role: "admin",
      scope: "server",
      handle: async () => ({ tokens: await tokens.list() }),
    }),
    route("POST", "/v1/tokens", {
      summary: "Creates a token. The token is returned only once.",
      role: "admin",
      scope: "server",
      status: 201,
      body: newToken,
      handle: ({ body, actor }) => tokens.create(body.name, body.role, actor, body.projects),
    }),
    route("DELETE", "/v1/tokens/{token}", {
      summary: "Removes a token by its id, and closes its open requests.",
      role: "admin",
      scope: "server",
      handle: ({ params, actor }) => tokens.remove(params.token, actor),
    }),
    route("GET", "/v1/session", {
      summary: "Returns the caller's name and role, and its `projects` if it is limited.",
      role: "read",
      scope: "none",
      handle: ({ actor, role, scope }) => Promise.resolve({ actor, role, ...(scope && { projects: scope }) }),
    }),
    route("POST", "/v1/session", {
      summary: "Signs a browser in with a token and sets a session cookie.",
      role: "none",
      scope: "none",
      status: 204,
      body: z.strictObject({ token: z.string() }),
      handle: async ({ body, headers }) => {
        const isSecure = headers.get("origin")?.startsWith("https:") === true;
        return withCookie(await access.signIn(body.token, isSecure));
      },
    }),
    route("DELETE", "/v1/session", {
      summary: "Signs the browser out.",
      role: "none",
      scope: "none",
      status: 204,
      handle: () => Promise.resolve(withCookie(access.signOut())),
    }),
  ];
}

function withCookie(cookie: string): Response {
  return new Response(null, { status: STATUS_NO_CONTENT, headers: { "Set-Cookie": cookie } });
}
