/** Decides whether a project-scoped token can call a route. */

import { toDnsLabel } from "../../model/dns-label.ts";
import { RefusedError, requireProjectAccess } from "../../operations/dependencies.ts";
import type { SlipwayOperations } from "../../operations/operations.ts";
import type { ApiCaller } from "./access.ts";
import { ApiError } from "./problem-details.ts";

/** The kinds of scope check. Every route declares one. The values are descriptions for the API documentation. */
export const ROUTE_SCOPE_CHECKS = {
  /** `enforceTokenScope` checks the `{project}` parameter. */
  project: "its projects",
  /** `enforceTokenScope` checks the `{deployment}` parameter. */
  deployment: "deployments of its projects",
  /** `enforceTokenScope` checks the `{upload}` parameter. */
  upload: "its own uploads",
  /** `OneOffCommands` checks the actor. */
  command: "its own commands",
  /** The handler passes the scope to the operation, which rejects other projects. */
  body: "its projects",
  /** The handler passes the scope to the operation, which omits other projects. */
  list: "shows only its projects",
  /** The route neither reads nor changes project data. */
  none: "allowed",
  /** `enforceTokenScope` rejects all project-scoped tokens. */
  server: "rejected",
} as const;

export type RouteScopeCheck = keyof typeof ROUTE_SCOPE_CHECKS;

/**
 * Enforces a token's scope on a route, before the body is read. A deployment or upload that belongs to another project gets
 * the same response as one that does not exist.
 */
export async function enforceTokenScope(
  { views, uploads }: SlipwayOperations,
  principal: ApiCaller,
  kind: RouteScopeCheck,
  { project = "", deployment = "", upload = "" }: Readonly<Record<string, string>>,
): Promise<void> {
  const { scope } = principal;
  if (scope === undefined) return;
  switch (kind) {
    case "project":
      return requireProjectAccess(scope, toDnsLabel(project));
    case "deployment":
      return views.within(scope).requireDeployment(deployment);
    case "upload":
      return void (await uploads.require(upload, principal));
    case "command":
    case "body":
    case "list":
    case "none":
      return;
    default:
      return requireUnscopedToken(principal, "This request applies to the whole server");
  }
}

/** Rejects a project-scoped token. `reason` is the start of the error message, without a final period. */
export function requireUnscopedToken({ scope }: ApiCaller, reason: string): void {
  if (scope === undefined) return;
  throw new RefusedError(
    "project_denied",
    `${reason}, so it requires a token that is not limited to projects. This token is limited to: ${scope.join(", ")}.`,
  );
}

/** Rejects a caller that may run only images. Call this before running any of the caller's code outside a container. */
export function requireHostExec({ isImagesOnly }: ApiCaller): void {
  if (!isImagesOnly) return;
  throw new ApiError(403, "images_only", "On this server, you can deploy and run only images.", {
    hint: "Build the image elsewhere. Then push it to Slipway, or run: slipway deploy --image NAME",
  });
}

/** Rejects a caller that may not have a source built. */
export function requireSourceBuilds(caller: ApiCaller): void {
  if (caller.hasBuildJobs !== true) requireHostExec(caller);
}
