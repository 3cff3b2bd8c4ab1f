/**
 * Finds a data directory's containers by their labels, so that leftover containers can be removed. A container is left over
 * only if its supervisor was killed or the engine was down.
 */

import type { DockerApiClient } from "../container-engine/docker-api-client.ts";

/** A file in the data directory that stores the container engine's socket path, for commands that run without settings. */
export const DOCKER_SOCKET_PATH_FILE = "container-engine";

const LIST_MS = 30_000;
const DATA_LABEL = "slipway.data";
const HOME_LABEL = "slipway.instance";
/** Marks the container of a release command or of `slipway run`. */
export const ONE_OFF_CONTAINER_LABEL = "slipway.command";

export function containerLabels(dataDirectory: string, home: string): Readonly<Record<string, string>> {
  return { [DATA_LABEL]: dataDirectory, [HOME_LABEL]: home };
}

interface ListedContainer {
  readonly Id: string;
  /** The directory of the container's instance. */
  readonly home: string;
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Source: string }[] | null;
}

export async function findContainers(
  engine: DockerApiClient,
  dataDirectory: string,
  matches: (container: ListedContainer) => boolean,
): Promise<readonly ListedContainer[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${DATA_LABEL}=${dataDirectory}`] }));
  const containers = await engine.call<readonly Omit<ListedContainer, "home">[]>(
    "GET",
    `/containers/json?all=1&filters=${filters}`,
    { idleMs: LIST_MS },
  );
  return containers
    .map((each) => ({ ...each, home: each.Labels[HOME_LABEL] ?? "" }))
    .filter((each) => matches(each));
}

/** Removes the containers whose instance directory satisfies `isStray`. The caller must hold the lock on the data directory. */
export async function removeOrphanContainers(
  engine: DockerApiClient,
  dataDirectory: string,
  isStray: (home: string) => boolean,
): Promise<void> {
  for (const { Id } of await findContainers(engine, dataDirectory, ({ home }) => isStray(home)))
    await engine.remove(Id);
}
