/** Opens the ports of a cluster server, which may share its machine with other servers. */

import type { PartitionPeers } from "../cluster/partition-peers.ts";
import { Listeners } from "./listeners.ts";
import type { PreparedServer } from "./running-server.ts";
import type { ListenerTls } from "./tls-settings.ts";

/**
 * Opens the listeners. If a default port is in use, for example by another server on this machine, a free port is used
 * instead.
 */
export async function openListeners(
  { config, log }: PreparedServer,
  tls: ListenerTls,
  peers: PartitionPeers | undefined,
): Promise<Listeners> {
  const { sources } = config;
  let { values } = config;
  for (;;) {
    try {
      return await Listeners.open(values, tls, log.defect, undefined, peers);
    } catch (error) {
      const { code, port } = error as NodeJS.ErrnoException & { readonly port?: number };
      const taken = (["ingress.port", "admin.port"] as const).find(
        (key) => sources[key] === "default" && values[key] === port,
      );
      if (code !== "EADDRINUSE" || taken === undefined) throw error;
      values = { ...values, [taken]: 0 };
    }
  }
}
