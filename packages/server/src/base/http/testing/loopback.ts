/** Starts test servers of any protocol on a free loopback port. */

import { once } from "node:events";
import type { AddressInfo, Server, Socket } from "node:net";

export type Listener = AsyncDisposable & {
  readonly port: number;
  /** The address as an HTTP URL. */
  readonly url: string;
  /** Closes the server, and destroys all of its connections. */
  readonly close: () => Promise<void>;
};

export async function listen(server: Server): Promise<Listener> {
  const sockets = new Set<Socket>();
  server.prependListener("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.on("error", () => {}); // A "close" event always follows an error.
    socket.on("close", () => sockets.delete(socket));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const close = (): Promise<void> =>
    new Promise((resolve) => {
      server.close(() => resolve());
      for (const socket of sockets) socket.destroy();
    });
  return { port, url: `http://127.0.0.1:${port}`, close, [Symbol.asyncDispose]: close };
}
