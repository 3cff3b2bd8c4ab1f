import type { Server } from "node:http";
import { Server as NetServer, type AddressInfo } from "node:net";

/** The number of consecutive ports to try before falling back to any free port. */
const NEXT_PORTS_MAX = 20;
/**
 * The listen backlog, subject to the system's limit. It is large because all streaming clients reconnect at the same time
 * after a traffic switch.
 */
export const LISTEN_BACKLOG = 65_535;

/** Listens on the requested port, or on the next free one. Returns the port. */
export async function listenOnFreePort(
  server: Server,
  requestedPort: number,
  host = "127.0.0.1",
): Promise<number> {
  const ports =
    requestedPort === 0
      ? [0]
      : [...Array.from({ length: NEXT_PORTS_MAX }, (_, step) => requestedPort + step), 0];
  for (const port of ports) {
    const listening = await tryListenOnPort(server, port, host);
    if (listening !== undefined) return listening;
  }
  throw new Error(`Could not listen on any port of ${host}.`);
}

/** Resolves with the port, or with undefined if it is in use. */
export function tryListenOnPort(server: Server, port: number, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const onError = (error: NodeJS.ErrnoException): void => {
      server.off("listening", onListening);
      if (error.code === "EADDRINUSE" || error.code === "EACCES") resolve(undefined);
      else reject(error);
    };
    const onListening = (): void => {
      server.off("error", onError);
      resolve((server.address() as AddressInfo).port);
    };
    server.once("error", onError);
    server.once("listening", onListening);
    server.listen(port, host, LISTEN_BACKLOG);
  });
}

/** Stops accepting connections. Unlike an HTTP server's `close`, this leaves idle connections open. */
export function stopListening(server: Server): void {
  if (server.listening) NetServer.prototype.close.call(server);
}

/** Returns a URL at which this machine reaches an HTTP listener. */
export function listenerUrl(host: string, port: number): string {
  if (host === "0.0.0.0" || host === "::") return `http://127.0.0.1:${port}`;
  return `http://${host.includes(":") ? `[${host}]` : host}:${port}`;
}
