/**
 * Detects clients that have disconnected after closing their sending side. Until something is sent, TCP cannot distinguish
 * such a client from one that is still waiting for its response. The first byte of the response is therefore sent early.
 * Every response starts with the same byte, so a waiting client notices nothing, while the operating system of a
 * disconnected client resets the connection.
 */

import { Socket } from "node:net";

const FIRST_BYTE = "H";
/** The delay before the first check, in ms. Most responses are complete by then, and are sent in one piece. */
const FIRST_CHECK_MS = 100;
const CHECK_MS_MAX = 10_000;

/**
 * Watches a socket whose client has closed its sending side, and closes it once the client has disconnected. Responses must
 * be written whole, one after another.
 */
export function watchHalfClosed(socket: Socket): void {
  const checkAfter = (waitMs: number, sent: string): void => {
    setTimeout(() => {
      // The socket has been closed or ended, so no response is outstanding.
      if (socket.destroyed || socket.writableEnded) return;
      // If the client's operating system responded to the early byte with a reset, the next write fails, even an empty one.
      Socket.prototype.write.call(socket, sent);
      if (sent !== "") skipFirstByte(socket);
      checkAfter(Math.min(2 * waitMs, CHECK_MS_MAX), "");
    }, waitMs).unref();
  };
  checkAfter(FIRST_CHECK_MS, FIRST_BYTE);
}

/** Drops the first byte of the next write, because it has already been sent. */
function skipFirstByte(socket: Socket): void {
  socket.write = (chunk: Uint8Array | string, ...rest: unknown[]): boolean => {
    Reflect.deleteProperty(socket, "write");
    const left = typeof chunk === "string" ? chunk.slice(1) : chunk.subarray(1);
    return Reflect.apply(socket.write, socket, [left, ...rest]) as boolean;
  };
}
