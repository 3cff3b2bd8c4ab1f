import type { Readable } from "node:stream";

import type { CommandOutput } from "../../model/interfaces/region.ts";

/** One byte for the output, three of nothing, four for the length. */
const HEADER_BYTES = 8;
const LENGTH_AT = 4;
const STDERR = 2;

/** Both outputs of a container, which the engine sends in frames over one connection. Ends when that does, in whatever way. */
export async function* outputsIn(connection: Readable): AsyncGenerator<CommandOutput> {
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
    // The engine has gone. Whoever waits for the container's end hears of it.
  }
}
