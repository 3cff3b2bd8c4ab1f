/** Messages between Slipway and the processes that it holds: one JSON value a line, both ways. */

import type { Socket } from "node:net";
import { createInterface } from "node:readline";

export function sendJson(socket: Socket, value: unknown): void {
  if (socket.writable) socket.write(`${JSON.stringify(value)}\n`);
}

/** Calls back with every value that arrives. A line that was cut by the end of its sender is left out. */
export function onJson(socket: Socket, onValue: (value: unknown) => void): void {
  const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
  lines.on("error", () => undefined); // The socket's "close" tells.
  lines.on("line", (line) => {
    let value: unknown;
    try {
      value = JSON.parse(line);
    } catch {
      return;
    }
    onValue(value);
  });
}
