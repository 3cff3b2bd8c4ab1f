import { createServer, type AddressInfo } from "node:net";

/** The ports reserved by this process. The OS may offer a port again before its intended user listens on it. */
const taken = new Set<number>();

/** Returns a free port. Release it with `releasePort`. */
export async function reserveFreePort(): Promise<number> {
  for (;;) {
    const port = await anyPort();
    if (taken.has(port)) continue;
    taken.add(port);
    return port;
  }
}

/** Reserves a port that is used by a program started before this process. */
export function reservePort(port: number): void {
  taken.add(port);
}

export function releasePort(port: number): void {
  taken.delete(port);
}

/** Returns whether this process could listen on the loopback port at the moment. */
export function isPortFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

function anyPort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen(0, "127.0.0.1", () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}
