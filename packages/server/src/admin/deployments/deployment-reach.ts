/** Asks the code of a registered deployment what it serves now, and whether it is there. */

import type { DeploymentRow } from "@holdfast/engine";
import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import type { EndpointManifest } from "@holdfast/protocol";

import type { EngineAccess } from "../../engine/engine-access.ts";
import type { Engine } from "../../engine/engine.ts";

export function discoverAgain(
  engine: EngineAccess,
  { url, headers, manifest }: Readonly<DeploymentRow>,
): Promise<EndpointManifest> {
  return engine.discover(url, headers, { isLambda: manifest.restate?.lambda !== undefined });
}

/** True if its handlers do not answer. */
export async function isSilent(engine: Engine, row: Readonly<DeploymentRow>): Promise<boolean> {
  if (row.url.startsWith(IN_PROCESS_SCHEME)) return !engine.hasOwnCode;
  return await discoverAgain(engine, row).then(
    () => false,
    () => true,
  );
}
