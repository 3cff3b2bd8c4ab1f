import type { LinkRoute } from "../database/link-routes.ts";
import type { EdgeRouteDraft } from "../model/interfaces/edge.ts";
import { linkHost } from "../model/project-links.ts";

const NO_TARGET = {
  deployment: undefined,
  state: "offline",
  reason:
    "The linked environment is not live. It may still be building, or it may have failed or been deleted.",
} as const;

/** Gives each reserved port the route of its environment. A port without a live target stays open, so no other program takes it. */
export function addLinkRoutes(
  routes: Map<string, EdgeRouteDraft>,
  links: readonly LinkRoute[],
  baseDomain: string,
): void {
  for (const { port, environment } of links) {
    const route = environment && routes.get(`${environment.label}.${baseDomain}`);
    // A label can pass to another environment between the two reads.
    const isLive = route?.deployment !== undefined && route.environment === environment?.id;
    routes.set(linkHost(port), { ...(isLive ? route : NO_TARGET), port });
  }
}
