/** Connects a server that is one partition of several to its supervisor and to the other partitions. */

import { receiveForwarded } from "../cluster/forwarding.ts";
import { receiveCalls } from "../cluster/linked-calls.ts";
import type { Node } from "../cluster/node.ts";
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
  /** Set if the partitions have shared logs. */
  readonly shared?: SharedLogHost | undefined;
};

/** What a process on a shared log tells the other processes of its server. */
export type Notice =
  /** The address of this process. */
  | { readonly kind: "address"; readonly node: Node }
  /** Another server has named the leader of a partition. */
  | ({ readonly kind: "heard"; readonly partition: number } & PartitionLeader)
  /** The leader of this partition has stopped responding. */
  | { readonly kind: "silent" }
  /** An operator has asked this server to hand over its partitions. */
  | { readonly kind: "rest" };

export type SharedLogHost = {
  /** The name of the server, which all of its processes use. */
  readonly name: string;
  /** The addresses of the server's processes, by partition. */
  readonly siblings: ReadonlyMap<number, Node>;
  readonly tell: (notice: Notice) => void;
  readonly onRest: (listener: () => void) => void;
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
