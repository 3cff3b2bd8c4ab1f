/** Queries a registered deployment for its current manifest, and checks whether it is reachable. */

import { type DeploymentRow, IN_PROCESS_SCHEME } from "@holdfast/engine";
import type { EndpointManifest } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";

export function rediscover(
  engine: EngineAccess,
  { url, headers, manifest }: Readonly<DeploymentRow>,
): Promise<EndpointManifest> {
  return engine.discover(url, headers, { isLambda: manifest.restate?.lambda !== undefined });
}

/** Returns true if the deployment does not respond. */
export async function isUnresponsive(engine: EngineAccess, row: Readonly<DeploymentRow>): Promise<boolean> {
  if (row.url.startsWith(IN_PROCESS_SCHEME)) return engine.hasOwnCode !== true;
  return await rediscover(engine, row).then(
    () => false,
    () => true,
  );
}
