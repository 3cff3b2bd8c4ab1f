import type { Server } from "node:http";
import type { AddressInfo } from "node:net";

/** Number of ports to try above the wanted one, before any free port is used. */
const NEXT_PORTS_MAX = 20;
/** Connections that may wait to be accepted, if the system allows so many. After a switch, all streams connect again at once. */
export const BACKLOG = 65_535;

/** Listens on the wanted port, else on one of the next that are free. Returns the port. */
export async function listenNear(server: Server, wantedPort: number, host = "127.0.0.1"): Promise<number> {
  const ports =
    wantedPort === 0 ? [0] : [...Array.from({ length: NEXT_PORTS_MAX }, (_, step) => wantedPort + step), 0];
  for (const port of ports) {
    const listening = await listen(server, port, host);
    if (listening !== undefined) return listening;
  }
  throw new Error(`No port of ${host} can be listened on.`);
}

/** Resolves with the port, or with undefined if it is in use. */
export function listen(server: Server, port: number, host: string): Promise<number | undefined> {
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
    server.listen(port, host, BACKLOG);
  });
}
