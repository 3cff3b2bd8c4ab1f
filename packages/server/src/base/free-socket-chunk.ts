import { Socket } from "node:net";

import { freeBytes } from "@holdfast/storage";

import type { ByteSocket } from "./byte-socket.ts";

/**
 * Frees a received chunk after its only reader has copied it. Node allocates a buffer for each read. Any other socket may pass
 * on an array that the sender still uses.
 */
export function freeSocketChunk(socket: ByteSocket, chunk: Uint8Array): void {
  if (socket instanceof Socket) freeBytes(chunk);
}
