/** Messages between Slipway and its long-lived child processes: one JSON value per line, in both directions. */

import type { Socket } from "node:net";
import { createInterface } from "node:readline";

export function sendJsonLine(socket: Socket, value: unknown): void {
  if (socket.writable) socket.write(`${JSON.stringify(value)}\n`);
}

/** Calls `onValue` for each value received. Skips a line that was truncated because its sender exited. */
export function onJsonLine(socket: Socket, onValue: (value: unknown) => void): void {
  const lines = createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY });
  lines.on("error", () => undefined); // The socket's "close" event reports the failure.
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
