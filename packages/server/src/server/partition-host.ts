/** Connects a server that is one partition of several to its supervisor and to the other partitions. */

import { receiveForwarded } from "../cluster/forwarding.ts";
import { receiveCalls } from "../cluster/linked-calls.ts";
import type { PartitionLeader, PartitionPeers } from "../cluster/partition-peers.ts";
import { PeerServer } from "../cluster/peer-link.ts";
import type { Listeners } from "./listeners.ts";
import type { Handlers } from "./served-engine.ts";

export type PartitionHost = {
  readonly peers: PartitionPeers;
  /** The epoch of this process if it has its own log. It is higher than that of every earlier process of the partition. */
  readonly epoch: number;
  /** Called when the listeners can adopt connections. */
  readonly onListening: (listeners: Listeners) => void;
  /** Called whenever this process learns who leads its partition. */
  readonly onLeader: (leader: PartitionLeader) => void;
};

/** Opens the port on which a partition that has its own log serves the other processes of this machine. */
export async function servePeers(
  { peers, epoch, onLeader }: PartitionHost,
  handlers: Handlers,
  onDefect: (error: unknown) => void,
): Promise<PeerServer> {
  const host = "127.0.0.1";
  const server = await PeerServer.listen(
    { host, port: 0, secret: peers.secret },
    peers.requests(receiveForwarded((source) => handlers[source], onDefect, peers.placement.partition)),
    peers.upgrades(receiveCalls(() => handlers.ingress, onDefect, peers.placement.partition)),
  );
  onLeader({ leader: { name: `partition-${peers.placement.partition}`, host, port: server.port }, epoch });
  return server;
}
