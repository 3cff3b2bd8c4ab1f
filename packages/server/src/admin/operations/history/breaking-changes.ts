/** Compares what a handler accepts and returns on two releases. */

import type { Tables } from "@holdfast/engine";
import type { HandlerManifest, ServiceManifest } from "@holdfast/protocol";

import { isPublicHandler } from "../../../ingress/index.ts";
import type { RatedRelease } from "./release-health.ts";

type Handler = { readonly service: string; readonly handler: string };

/** The kind of breaking change. "input" also covers changes to the handler's kind and to its visibility at the ingress. */
export type BreakingChange = "removed" | "input" | "output";

/**
 * Returns the service's manifest as the release's deployment currently serves it. If the release was overwritten, the
 * manifest belongs to the code that replaced it.
 */
export function serviceManifestOfRelease(
  tables: Tables,
  { info }: RatedRelease,
  service: string,
): ServiceManifest | undefined {
  return tables.deployments.get(info.deployment)?.manifest.services.find(({ name }) => name === service);
}

export function handlerInRelease(
  tables: Tables,
  release: RatedRelease,
  { service, handler }: Handler,
): (HandlerManifest & { readonly isPublic: boolean }) | undefined {
  const manifest = serviceManifestOfRelease(tables, release, service);
  const found = manifest?.handlers.find(({ name }) => name === handler);
  return manifest && found && { ...found, isPublic: isPublicHandler({ manifest }, found) };
}

/** Returns the change in `next` that would break a caller written against `old`, or undefined if none is known. */
export function findBreakingChange(
  tables: Tables,
  old: RatedRelease,
  next: RatedRelease,
  of: Handler,
): BreakingChange | undefined {
  const [before, after] = [old, next].map((release) => handlerInRelease(tables, release, of));
  if (after === undefined) return "removed";
  if (before === undefined || old.info.status === "overwritten") return undefined;
  const inputOf = ({ certain, inputRule }: HandlerManifest): string =>
    JSON.stringify([certain?.input?.schema, certain?.input?.isRequired, inputRule]);
  const acceptsInput =
    (after.certain?.input ?? after.inputRule) === undefined || inputOf(after) === inputOf(before);
  const isReachable = after.kind === before.kind && (after.isPublic || !before.isPublic);
  if (!acceptsInput || !isReachable) return "input";
  const hasSameOutput =
    before.outputSchema === undefined ||
    JSON.stringify(before.outputSchema) === JSON.stringify(after.outputSchema);
  return hasSameOutput ? undefined : "output";
}
