/** Counts the bytes that the servers of this process receive. The kernel's counter would include files and event-loop wake-ups. */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";

/** Returns a function that reports the total of all later connections, except those to `ignoredPort`. */
export function countReceivedBytes(ignoredPort: number): () => number {
  const open = new Set<Socket>();
  let closedBytes = 0;
  subscribe("net.server.socket", (message) => {
    const { socket } = message as { readonly socket: Socket };
    if (socket.localPort === ignoredPort) return;
    open.add(socket);
    socket.once("close", () => {
      open.delete(socket);
      closedBytes += socket.bytesRead;
    });
  });
  return () => [...open].reduce((sum, { bytesRead }) => sum + bytesRead, closedBytes);
}
