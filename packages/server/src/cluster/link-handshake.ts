/** Opens a link, which is a peer connection that an HTTP upgrade has switched to one of the link protocols. */

import type { Socket } from "node:net";

import type { Clock } from "../base/index.ts";
import { PEER_AUTH_HEADER, type PeerUpgradeRequest } from "./local-socket.ts";
import type { ClusterNode } from "./node.ts";
import { isForPartition, MISDIRECTED_STATUS, PARTITION_HEADER, type PeerClient } from "./peer-link.ts";

const CONNECT_MS = 10_000;

export type PeerLinkDialOptions = {
  readonly client: PeerClient;
  readonly clock: Clock;
  readonly node: ClusterNode;
  readonly protocol: string;
  /** The partition that the other process must lead, if there are several. */
  readonly partition: number | undefined;
  readonly headers?: Readonly<Record<string, string | number>>;
  /** `head` holds the bytes that have already been received. */
  readonly onOpen: (socket: Socket, head: Buffer) => void;
  /** `status` is set if the other process has rejected the link. */
  readonly onFailed: (status?: number) => void;
};

/** Calls `onOpen` or `onFailed` once, unless the returned function cancels the attempt first. */
export function dialPeerLink({
  client,
  clock,
  node,
  protocol,
  partition,
  headers,
  ...listener
}: PeerLinkDialOptions): () => void {
  const request = client.upgrade(node, {
    ...headers,
    connection: "upgrade",
    upgrade: protocol,
    [PARTITION_HEADER]: partition ?? "",
  });
  const stopWaiting = clock.after(CONNECT_MS, () => request.destroy());
  let isSettled = false;
  const settle = (): boolean => {
    stopWaiting();
    const isFirst = !isSettled;
    isSettled = true;
    return isFirst;
  };
  request.on("upgrade", (response, socket, head) => {
    if (!settle()) return void socket.destroy();
    if (client.keep(node, response)) return listener.onOpen(socket, head);
    socket.destroy();
    listener.onFailed();
  });
  request.on("response", (response) => {
    response.resume();
    if (settle()) listener.onFailed(response.statusCode);
  });
  request.on("error", () => settle() && listener.onFailed());
  request.end();
  return () => void (settle() && request.destroy());
}

/** Responds to an upgrade request. Returns false if it has rejected the link. */
export function acceptPeerLink(
  { headers, proof }: PeerUpgradeRequest,
  socket: Socket,
  own: { readonly protocol: string; readonly partition: number | undefined; readonly isLeading: boolean },
): boolean {
  const isKnown = headers.upgrade === own.protocol;
  if (isKnown && own.isLeading && isForPartition(headers, own.partition)) {
    const extra = proof === undefined ? "" : `${PEER_AUTH_HEADER}: ${proof}\r\n`;
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: ${own.protocol}\r\n${extra}\r\n`,
    );
    return true;
  }
  const status = isKnown ? `${MISDIRECTED_STATUS} Misdirected Request` : "400 Bad Request";
  socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n`);
  return false;
}
