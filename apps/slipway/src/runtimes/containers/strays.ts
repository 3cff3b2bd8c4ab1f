/** Finds the containers of a data directory by their labels. A supervisor removes its own, unless it was killed or the engine was gone. */

import type { ContainerEngine } from "./container-engine.ts";

/** A file in the data directory with the socket of the engine that has run its containers, for commands that have no settings. */
export const ENGINE_FILE = "container-engine";

const LIST_MS = 30_000;
const DATA_LABEL = "slipway.data";
const HOME_LABEL = "slipway.instance";
/** Marks the container of a release command or of `slipway run`. */
export const COMMAND_LABEL = "slipway.command";

export function labelsOf(dataDirectory: string, home: string): Readonly<Record<string, string>> {
  return { [DATA_LABEL]: dataDirectory, [HOME_LABEL]: home };
}

interface ListedContainer {
  readonly Id: string;
  /** The folder of its instance. */
  readonly home: string;
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Source: string }[] | null;
}

/** A data directory's containers that match. */
export async function findContainers(
  engine: ContainerEngine,
  dataDirectory: string,
  matches: (container: ListedContainer) => boolean,
): Promise<readonly ListedContainer[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${DATA_LABEL}=${dataDirectory}`] }));
  const containers = await engine.call<readonly Omit<ListedContainer, "home">[]>(
    "GET",
    `/containers/json?all=1&filters=${filters}`,
    { silenceMs: LIST_MS },
  );
  return containers
    .map((each) => ({ ...each, home: each.Labels[HOME_LABEL] ?? "" }))
    .filter((each) => matches(each));
}

/** `isStray` gets the folder of each container's instance. The caller holds the lock on the data directory. */
export async function removeStrays(
  engine: ContainerEngine,
  dataDirectory: string,
  isStray: (home: string) => boolean,
): Promise<void> {
  for (const { Id } of await findContainers(engine, dataDirectory, ({ home }) => isStray(home)))
    await engine.remove(Id);
}
