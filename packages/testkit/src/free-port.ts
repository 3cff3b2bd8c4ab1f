import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

/**
 * The start of the port range. The reserved TCP ports and the UDP ports that claim them are all below the ephemeral range,
 * which starts at 32768 on Linux and 49152 elsewhere.
 */
const FIRST_PORT = 12_000;
const PORTS = 10_000;
let offset = (process.pid * 131) % PORTS;

/**
 * Reserves a port for a program that needs an explicit port number. The port stays reserved until this process exits,
 * including before the program starts and between a kill and a restart. The operating system never assigns the port
 * automatically, and other tests skip it because it is claimed.
 */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < PORTS; tried++) {
    offset = (offset + 1) % PORTS;
    const port = FIRST_PORT + offset;
    if ((await claim(port)) && (await isFree(port))) return port;
  }
  throw new Error(`No port from ${FIRST_PORT} to ${FIRST_PORT + PORTS - 1} is free.`);
}

/**
 * Claims a port by binding a corresponding UDP port that is never used. The operating system grants that UDP port to only
 * one process, and releases it when the process exits.
 */
function claim(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(port + PORTS, "127.0.0.1", () => resolve(true));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const listens = once(server, "listening").then(
    () => true,
    () => false,
  );
  server.listen(port, "127.0.0.1");
  if (!(await listens)) return false;
  server.close();
  await once(server, "close");
  return true;
}
