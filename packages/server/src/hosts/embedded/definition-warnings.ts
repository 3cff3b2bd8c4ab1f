/** Compares an embedded engine's definitions with those that it replaces, as a registration on a server does. */

import { type EndpointManifest, triggerWarnings } from "@holdfast/protocol";

import { compareDeclarations, compareTriggers } from "../../admin/index.ts";
import type { EngineAccess } from "../../runtime/index.ts";

/** Call this before the manifest is registered at `url`. */
export async function definitionWarnings(
  engine: EngineAccess,
  url: string,
  manifest: EndpointManifest,
): Promise<string[]> {
  const deployments = engine.tables.deploymentRows();
  if (deployments.length === 0) return [];
  const deployment = deployments.find((row) => row.url === url)?.id;
  const triggers = await compareTriggers(engine, { services: manifest.services, deployment });
  const declarations = await compareDeclarations(engine, manifest);
  return [...triggerWarnings(triggers), ...declarations.map(({ warning }) => warning)];
}
