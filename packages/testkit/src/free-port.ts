import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

/** Systems hand out ports from 32768 (Linux) or 49152 (others) to programs that ask for any. Ours and their claims lie below. */
const FIRST_PORT = 12_000;
const PORTS = 10_000;
let offset = (process.pid * 131) % PORTS;

/**
 * For a program that has to be told its port. The port is this process's until it ends, also before the program has started and
 * between a kill and the next start: no system hands it out, and other tests see its claim.
 */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < PORTS; tried++) {
    offset = (offset + 1) % PORTS;
    const port = FIRST_PORT + offset;
    if ((await claim(port)) && (await isFree(port))) return port;
  }
  throw new Error(`No port from ${FIRST_PORT} to ${FIRST_PORT + PORTS - 1} is free.`);
}

/** A claim is a UDP port that is never used. The system gives it to one process only, and takes it back when that one ends. */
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
