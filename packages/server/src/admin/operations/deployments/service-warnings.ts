/** Warns where a release meets an operator's earlier decision about a service. */

import type { Tables } from "@holdfast/engine";
import type { ServiceManifest } from "@holdfast/protocol";

import { isPublicHandler } from "../../../ingress/index.ts";
import { handlerRenames } from "../triggers/rename-warnings.ts";

export function retirementWarnings(tables: Tables, { name }: ServiceManifest): string[] {
  if (tables.retirement(name) === undefined) return [];
  return [
    `Service ${name} stays retired, so it accepts no new work. To use it again, run: holdfast services reinstate ${name}`,
  ];
}

/** An operator's settings belong to one revision, so they end when the service switches to `manifest`. */
export function visibilityWarnings(tables: Tables, manifest: ServiceManifest): string[] {
  const { name, handlers } = manifest;
  if (tables.retirement(name) !== undefined || !handlers.some((each) => isPublicHandler({ manifest }, each)))
    return [];
  const hidden = [name, ...handlerRenames(manifest).map(([from]) => from.slice(0, from.indexOf("/")))].find(
    (each) =>
      tables.deployments.get(tables.service(each)?.deployment ?? "")?.overrides[each]?.ingressPrivate ===
      true,
  );
  if (hidden === undefined) return [];
  return [
    `Service ${name} becomes public, because the setting "public": false of ${hidden} ends with its release. ` +
      `Set ingressPrivate in the code, or repeat PATCH /services/${name}.`,
  ];
}
