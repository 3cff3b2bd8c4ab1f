import { CANCEL_WRITERS, cancelLocalWriters } from "../engine/cancel-writers.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import {
  CONFIRM_RECEIPT,
  confirmReceipt,
  FIND_SUBSCRIBERS,
  findSubscribers,
} from "../engine/remote-subscribers.ts";
import { AWAIT_WRITER, awaitWriter, DESCRIBE_WRITER, describeWriter } from "../engine/remote-writers.ts";

/** Serves the requests of other partitions about streams and events. Does nothing if there is one partition. */
export function serveStreamProcedures(engine: EngineAccess): void {
  engine.partitions?.serve(DESCRIBE_WRITER, (input) => describeWriter(engine, input));
  engine.partitions?.serve(AWAIT_WRITER, (input) => awaitWriter(engine, input));
  engine.partitions?.serve(CANCEL_WRITERS, (input) => cancelLocalWriters(engine, input));
  engine.partitions?.serve(CONFIRM_RECEIPT, (input) => confirmReceipt(engine, input));
  engine.partitions?.serve(FIND_SUBSCRIBERS, (input) => findSubscribers(engine, input));
}
