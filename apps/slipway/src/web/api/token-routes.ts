import { z } from "zod";

import { ROLES } from "../../model/roles.ts";
import type { Access } from "./access.ts";
import { name } from "./fields.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

const STATUS_NO_CONTENT = 204;

/** Routes of tokens, and of browsers that are signed in with one. */
export function tokenRoutes({ tokens }: Product, access: Access): readonly Route[] {
  return [
    route({
      method: "GET",
      path: "/v1/tokens",
      summary: "The tokens with their roles, and when each was last used.",
      role: "admin",
      handle: async () => ({ tokens: await tokens.list() }),
    }),
    route({
      method: "POST",
      path: "/v1/tokens",
      summary: "Makes a token. Its text is shown this once.",
      role: "admin",
      status: 201,
      body: z.strictObject({ name, role: z.enum(ROLES) }),
      handle: ({ body, actor }) => tokens.create(body.name, body.role, actor),
    }),
    route({
      method: "DELETE",
      path: "/v1/tokens/{token}",
      summary: "Removes a token, by its id. Nobody gets in with it any more.",
      role: "admin",
      handle: ({ params, actor }) => tokens.remove(params.token, actor),
    }),
    route({
      method: "GET",
      path: "/v1/session",
      summary: "Who is asking, and with which role.",
      role: "read",
      handle: ({ actor, role }) => Promise.resolve({ actor, role }),
    }),
    route({
      method: "POST",
      path: "/v1/session",
      summary: "Signs a browser in with a token, by a cookie.",
      role: "none",
      status: 204,
      body: z.strictObject({ token: z.string() }),
      handle: async ({ body, headers }) => {
        const isSecure = headers.get("origin")?.startsWith("https:") === true;
        return withCookie(await access.signIn(body.token, isSecure));
      },
    }),
    route({
      method: "DELETE",
      path: "/v1/session",
      summary: "Signs the browser out.",
      role: "none",
      status: 204,
      handle: () => Promise.resolve(withCookie(access.signOut())),
    }),
  ];
}

function withCookie(cookie: string): Response {
  return new Response(null, { status: STATUS_NO_CONTENT, headers: { "Set-Cookie": cookie } });
}
