/** Finds the containers of a data directory by their labels. A keeper removes its own, unless it was killed or the engine was gone. */

import type { ContainerEngine } from "./container-engine.ts";

/** A file in the data directory with the socket of the engine that has run its containers, for commands that have no settings. */
export const ENGINE_FILE = "container-engine";

const DATA_LABEL = "slipway.data";
const HOME_LABEL = "slipway.instance";

export function labelsOf(dataDirectory: string, home: string): Readonly<Record<string, string>> {
  return { [DATA_LABEL]: dataDirectory, [HOME_LABEL]: home };
}

/** `isStray` gets the folder of each container's instance. The caller holds the lock on the data directory. */
export async function removeStrays(
  engine: ContainerEngine,
  dataDirectory: string,
  isStray: (home: string) => boolean,
): Promise<void> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${DATA_LABEL}=${dataDirectory}`] }));
  const containers = await engine.call<readonly { Id: string; Labels: Record<string, string> }[]>(
    "GET",
    `/containers/json?all=1&filters=${filters}`,
  );
  for (const { Id, Labels } of containers) if (isStray(Labels[HOME_LABEL] ?? "")) await engine.remove(Id);
}
