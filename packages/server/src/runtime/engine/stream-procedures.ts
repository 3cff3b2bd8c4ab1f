import { CANCEL_WRITERS_RPC } from "./cancel-stream-writers.ts";
import type { EngineAccess } from "./engine-access.ts";
import { serveRpcs } from "./partition-calls.ts";
import { AWAIT_WRITER_RPC, DESCRIBE_STREAM_WRITER_RPC } from "./remote-stream-writers.ts";
import { CONFIRM_APPLIED_RPC, FIND_SUBSCRIBERS_RPC } from "./remote-subscribers.ts";

/** Serves the requests of other partitions about streams and events. Does nothing if there is one partition. */
export function serveStreamProcedures(engine: EngineAccess): void {
  serveRpcs(engine, [
    DESCRIBE_STREAM_WRITER_RPC,
    AWAIT_WRITER_RPC,
    CANCEL_WRITERS_RPC,
    CONFIRM_APPLIED_RPC,
    FIND_SUBSCRIBERS_RPC,
  ]);
}
