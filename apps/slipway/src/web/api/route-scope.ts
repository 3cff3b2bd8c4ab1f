/** Decides whether a token that is limited to projects may call a route. */

import { hostLabel } from "../../model/host-label.ts";
import { RefusedError, requireInScope } from "../../operations/core.ts";
import type { Visitor } from "./access.ts";
import { ApiError } from "./problem.ts";
import type { Product } from "./product.ts";

/** The ways to determine a request's project, each with its description for the documentation. Every route declares one. */
export const ROUTE_SCOPES = {
  /** Checked here, using `{project}`. */
  project: "its projects",
  /** Checked here, using `{deployment}`. */
  deployment: "deployments of its projects",
  /** Checked here, using `{upload}`. */
  upload: "its own uploads",
  /** `Commands` checks the actor. */
  command: "its own commands",
  /** The handler passes the scope to the operation, which rejects other projects. */
  body: "its projects",
  /** The handler passes the scope to the operation, which omits other projects. */
  list: "shows only its projects",
  /** The route neither reads nor changes project data. */
  none: "allowed",
  /** Rejected here. */
  server: "rejected",
} as const;

export type RouteScope = keyof typeof ROUTE_SCOPES;

/** Runs before the body is read. Another project's deployment or upload gets the same response as one that does not exist. */
export async function requireRouteScope(
  { views, uploads }: Product,
  visitor: Visitor,
  kind: RouteScope,
  { project = "", deployment = "", upload = "" }: Readonly<Record<string, string>>,
): Promise<void> {
  const { scope } = visitor;
  if (scope === undefined) return;
  switch (kind) {
    case "project":
      return requireInScope(scope, hostLabel(project));
    case "deployment":
      return views.within(scope).requireDeployment(deployment);
    case "upload":
      return void (await uploads.require(upload, visitor));
    case "command":
    case "body":
    case "list":
    case "none":
      return;
    default:
      return requireUnlimited(visitor, "This request applies to the whole server");
  }
}

/** `reason` is a sentence without a final period. */
export function requireUnlimited({ scope }: Visitor, reason: string): void {
  if (scope === undefined) return;
  throw new RefusedError(
    "project_denied",
    `${reason}, so it requires a token that is not limited to projects. This token is limited to: ${scope.join(", ")}.`,
  );
}

/** Call before anything that runs the caller's code outside a container. */
export function requireHostAccess({ isImagesOnly }: Visitor): void {
  if (!isImagesOnly) return;
  throw new ApiError(403, "images_only", "On this server, a limited token can deploy and run only images.", {
    hint: "Build the image elsewhere. Then push it to Slipway, or run: slipway deploy --image NAME",
  });
}
