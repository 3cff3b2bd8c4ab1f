/**
 * Logs in once, and leaves no socket open. The NATS client never closes the socket of a connection that times out before its
 * handshake ends, and offers no access to it. Node announces every new socket, so the check finds its own ones that way.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";

import type { connect, ConnectionOptions } from "@nats-io/transport-node";

const SOCKET_CHANNEL = "net.client.socket";

/** Contains the sockets of the check that started the current asynchronous call. */
const currentCheck = new AsyncLocalStorage<Socket[]>();

export async function checkLogin(open: typeof connect, options: ConnectionOptions): Promise<void> {
  const sockets: Socket[] = [];
  const onSocket = (message: unknown): void => {
    if (currentCheck.getStore() === sockets) sockets.push((message as { readonly socket: Socket }).socket);
  };
  // An authenticator can call the application's password function, whose sockets do not belong to the check.
  const authenticator = [options.authenticator ?? []].flat().map((each) => AsyncLocalStorage.bind(each));
  const once = { ...options, authenticator, reconnect: false, ignoreClusterUpdates: true };
  subscribe(SOCKET_CHANNEL, onSocket);
  try {
    await (await currentCheck.run(sockets, () => open(once))).close();
  } finally {
    unsubscribe(SOCKET_CHANNEL, onSocket);
    for (const socket of sockets) socket.destroy();
  }
}
