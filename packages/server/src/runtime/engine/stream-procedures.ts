import { CANCEL_WRITERS } from "./cancel-stream-writers.ts";
import type { EngineAccess } from "./engine-access.ts";
import { serveProcedures } from "./partition-calls.ts";
import { AWAIT_WRITER, DESCRIBE_WRITER } from "./remote-stream-writers.ts";
import { CONFIRM_RECEIPT, FIND_SUBSCRIBERS } from "./remote-subscribers.ts";

/** Serves the requests of other partitions about streams and events. Does nothing if there is one partition. */
export function serveStreamProcedures(engine: EngineAccess): void {
  serveProcedures(engine, [DESCRIBE_WRITER, AWAIT_WRITER, CANCEL_WRITERS, CONFIRM_RECEIPT, FIND_SUBSCRIBERS]);
}
