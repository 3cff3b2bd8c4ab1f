/** Finds the containers of a data directory by their labels. A keeper removes its own, unless it was killed or the engine was gone. */

import type { ContainerEngine } from "./container-engine.ts";

/** A file in the data directory with the socket of the engine that has run its containers, for commands that have no settings. */
export const ENGINE_FILE = "container-engine";

const LIST_MS = 30_000;
const DATA_LABEL = "slipway.data";
const HOME_LABEL = "slipway.instance";

export function labelsOf(dataDirectory: string, home: string): Readonly<Record<string, string>> {
  return { [DATA_LABEL]: dataDirectory, [HOME_LABEL]: home };
}

interface ListedContainer {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Source: string }[] | null;
}

/** The ids of a data directory's containers that match. `home` is the folder of a container's instance. */
export async function findContainers(
  engine: ContainerEngine,
  dataDirectory: string,
  matches: (home: string, container: ListedContainer) => boolean,
): Promise<readonly string[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${DATA_LABEL}=${dataDirectory}`] }));
  const containers = await engine.call<readonly ListedContainer[]>(
    "GET",
    `/containers/json?all=1&filters=${filters}`,
    { silenceMs: LIST_MS },
  );
  return containers.filter((each) => matches(each.Labels[HOME_LABEL] ?? "", each)).map(({ Id }) => Id);
}

/** `isStray` gets the folder of each container's instance. The caller holds the lock on the data directory. */
export async function removeStrays(
  engine: ContainerEngine,
  dataDirectory: string,
  isStray: (home: string) => boolean,
): Promise<void> {
  for (const id of await findContainers(engine, dataDirectory, isStray)) await engine.remove(id);
}
