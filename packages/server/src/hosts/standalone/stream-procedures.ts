import {
  AWAIT_WRITER,
  awaitWriter,
  CANCEL_WRITERS,
  cancelLocalWriters,
  CONFIRM_RECEIPT,
  confirmReceipt,
  DESCRIBE_WRITER,
  describeWriter,
  type EngineAccess,
  FIND_SUBSCRIBERS,
  findSubscribers,
} from "../../runtime/index.ts";

/** Serves the requests of other partitions about streams and events. Does nothing if there is one partition. */
export function serveStreamProcedures(engine: EngineAccess): void {
  engine.partitions?.serve(DESCRIBE_WRITER, (input) => describeWriter(engine, input));
  engine.partitions?.serve(AWAIT_WRITER, (input) => awaitWriter(engine, input));
  engine.partitions?.serve(CANCEL_WRITERS, (input) => cancelLocalWriters(engine, input));
  engine.partitions?.serve(CONFIRM_RECEIPT, (input) => confirmReceipt(engine, input));
  engine.partitions?.serve(FIND_SUBSCRIBERS, (input) => findSubscribers(engine, input));
}
