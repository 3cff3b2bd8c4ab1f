/** Opens what all partitions of a server have in common: the data directory, the layout and the keys. */

import { randomBytes } from "node:crypto";

import type { PartitionLayout } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { requireDirectoryNotMoved } from "@holdfast/storage/backup";
import { validateDataPaths } from "@holdfast/storage/data-directory";
import { lockDirectory, NodeDisk } from "@holdfast/storage/internals";

import type { ServerLog } from "../../base/index.ts";
import { requireNoOwnLog } from "../../cluster/index.ts";
import { loadIdentityKey, identityKeyPath } from "../../runtime/index.ts";
import type { LoadedConfig } from "../standalone/config.ts";
import { openMemberDirectory } from "../standalone/member-data-directory.ts";
import { openPartitionLayout } from "../standalone/partition-layout.ts";
import {
  joinPartitionedLog,
  type MembershipLog,
  openMembershipLog,
  SHARED_LOG_DIR_GENERATION,
} from "../standalone/shared-log-setup.ts";

const PORT_MAX = 65_535;

export type SupervisorResources = {
  /** Names the directory that was actually opened. */
  readonly config: LoadedConfig;
  readonly layout: PartitionLayout;
  readonly generation: number;
  /** The key of the connections between the processes. */
  readonly secret: Uint8Array;
  /** The name of the server, if its log is shared. */
  readonly name?: string;
  /** The IDs of the partitions' shared logs. */
  readonly logIds?: readonly string[];
  /** Undefined if the server holds every partition. */
  readonly membershipLog?: MembershipLog | undefined;
};

export function openSharedResources(
  config: LoadedConfig,
  log: ServerLog,
  opened: AsyncDisposableStack,
): Promise<SupervisorResources> {
  return config.values["log.url"] === "" ? openLocal(config, opened) : openShared(config, log, opened);
}

async function openLocal(config: LoadedConfig, opened: AsyncDisposableStack): Promise<SupervisorResources> {
  const { values } = config;
  validateDataPaths(values.data);
  new NodeDisk().makeDirectory(values.data);
  opened.adopt(await lockDirectory(values.data), (lock) => lock.release());
  requireDirectoryNotMoved(values.data);
  const { generation, ...layout } = openPartitionLayout(config);
  // Create the key now, because the processes would race to create different ones.
  if (values["identity.sign"] === "on")
    loadIdentityKey(values["identity.keyFile"] || identityKeyPath(values.data));
  return { config, layout, generation, secret: randomBytes(32) };
}

async function openShared(
  input: LoadedConfig,
  log: ServerLog,
  opened: AsyncDisposableStack,
): Promise<SupervisorResources> {
  const { "cluster.port": port, "partitions.count": count } = input.values;
  if (port + count - 1 > PORT_MAX) {
    const message = `${count} partitions need the ports ${port} to ${port + count - 1}`;
    throw new HoldfastError("config-invalid", {}, { message, hint: "Choose a lower cluster.port." });
  }
  const { path, lock, name } = await openMemberDirectory(input);
  opened.defer(() => lock.release());
  requireNoOwnLog(path);
  const config = { ...input, values: { ...input.values, data: path } };
  const { marker, secret, logIds } = await joinPartitionedLog(config, log);
  const membershipLog = await openMembershipLog(config, marker, log);
  opened.defer(() => membershipLog?.store.close());
  return {
    config,
    name,
    generation: SHARED_LOG_DIR_GENERATION,
    layout: marker.layout,
    secret,
    logIds,
    membershipLog,
  };
}
