import type { Readable } from "node:stream";

import type { CommandOutput } from "../../model/interfaces/region.ts";

/** One byte for the stream type, three bytes of padding and four bytes for the length. */
const HEADER_BYTES = 8;
const LENGTH_AT = 4;
const STDERR = 2;

/**
 * Yields a container's stdout and stderr, which the engine multiplexes over one connection. Ends when the connection closes
 * or fails.
 */
export async function* demuxOutput(connection: Readable): AsyncGenerator<CommandOutput> {
  let rest = Buffer.alloc(0);
  try {
    for await (const chunk of connection) {
      rest = Buffer.concat([rest, chunk as Buffer]);
      while (rest.length >= HEADER_BYTES) {
        const end = HEADER_BYTES + rest.readUInt32BE(LENGTH_AT);
        if (rest.length < end) break;
        yield { kind: rest[0] === STDERR ? "stderr" : "stdout", data: rest.subarray(HEADER_BYTES, end) };
        rest = rest.subarray(end);
      }
    }
  } catch {
    // The engine is unreachable. The code that waits for the container's exit handles that.
  }
}
