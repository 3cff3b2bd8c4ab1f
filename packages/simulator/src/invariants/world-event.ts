/**
 * The events that a simulated world reports to the invariants, in the order in which they happened. The world emits them at
 * the boundaries between the product and its environment (log, transport, handler, client). The invariants therefore check
 * what the product did, not what it reports.
 */

import type { JournalEntry, PartitionLayout, LogRecord, StoreReader, Tables } from "@holdfast/engine";
import type { SdkMessage, StreamEvent } from "@holdfast/protocol";

import type { ObservedRead, StepExecution } from "../programs/host.ts";

/** A batch as the log stores it. `hash` is the hash of the payload bytes. */
export type LoggedBatch = {
  readonly position: number;
  readonly records: readonly LogRecord[];
  readonly hash: string;
};

export type WorldEvent =
  /** A batch was passed to the log but is not durable yet. The event contains the decoded records in order. */
  | {
      readonly kind: "appended";
      readonly life: number;
      readonly position: number;
      readonly epoch: number;
      readonly records: readonly LogRecord[];
      /** The hash of the payload bytes. */
      readonly hash: string;
    }
  /** The log acknowledged a batch. This event precedes anything that the engine does as a result. */
  | { readonly kind: "durable"; readonly life: number; readonly position: number }
  /**
   * A new engine process has recovered but has not acted yet. The event contains the log after recovery, starting at its
   * first remaining batch, and the position of the checkpoint that the tables started from.
   */
  | {
      readonly kind: "recovered";
      readonly life: number;
      readonly epoch: number;
      readonly checkpointPosition: number;
      readonly batches: readonly LoggedBatch[];
      readonly tables: Tables;
    }
  /** A checkpoint at this position has become durable. */
  | { readonly kind: "checkpointed"; readonly life: number; readonly position: number }
  /** The log was allowed to drop all batches up to and including `upTo`. `head` is the first batch that remains. */
  | { readonly kind: "trimmed"; readonly life: number; readonly upTo: number; readonly head: number }
  /** The engine process died without cleaning up. With "power", unsynced bytes may be lost. */
  | { readonly kind: "crashed"; readonly life: number; readonly how: "kill" | "power" }
  /** The engine sent an attempt to a handler. `journal` contains the `knownEntries` entries that follow the Start message. */
  | {
      readonly kind: "attempt-started";
      readonly life: number;
      readonly invocation: string;
      readonly attempt: number;
      /** The deployment id, or "" if no deployment serves the handler. */
      readonly deployment: string;
      readonly knownEntries: number;
      readonly journal: readonly JournalEntry[];
    }
  /** The engine sent a notification to the handler of a running attempt. */
  | {
      readonly kind: "delivered";
      readonly life: number;
      readonly invocation: string;
      readonly attempt: number;
      readonly entry: JournalEntry;
    }
  /** The engine told the handler that a step's result is recorded. */
  | {
      readonly kind: "run-acked";
      readonly life: number;
      readonly invocation: string;
      readonly attempt: number;
      readonly completionId: number;
    }
  /** The engine read a handler's message from the transport. No record has been proposed for it yet. */
  | {
      readonly kind: "received";
      readonly life: number;
      readonly invocation: string;
      readonly attempt: number;
      readonly message: SdkMessage;
    }
  /**
   * A step's function started in a handler process, as recorded by the external ledger. `execution` uniquely identifies this
   * execution. `key` identifies the step as "<invocation>:<completion id>". `elapsed` is a monotonic time in milliseconds.
   */
  | (StepExecution & {
      readonly kind: "step-began";
      readonly idempotencyKey: string;
      readonly execution: number;
      readonly process: number;
      readonly elapsed: number;
    })
  /** An execution's abort signal fired. This can also happen after it has finished, if its result is no longer wanted. */
  | {
      readonly kind: "step-stopped";
      readonly execution: number;
      readonly elapsed: number;
      readonly reason: string;
      /** True if the step or its attempt timed out. */
      readonly hasTimedOut: boolean;
    }
  /** An execution finished. If `ok` is true, its external effect took place. */
  | {
      readonly kind: "step-ended";
      readonly execution: number;
      readonly invocation: string;
      readonly attempt: number;
      readonly name: string;
      readonly key: string;
      readonly ok: boolean;
    }
  /** A handler read a list or received an event. */
  | ObservedRead
  /** A reader has connected. `after` is the position that it requested, and `position` is where its feed starts. */
  | {
      readonly kind: "reader-opened";
      readonly reader: number;
      readonly stream: string;
      readonly invocationId: string | undefined;
      readonly after: string | undefined;
      readonly position: string;
    }
  | { readonly kind: "reader-received"; readonly reader: number; readonly event: StreamEvent }
  /** A reader cannot continue from its position. */
  | {
      readonly kind: "reader-rejected";
      readonly reader: number;
      readonly stream: string;
      readonly code: string;
    }
  /**
   * A partition sent its messages up to the number `last`, started a connection after that message, or acknowledged the other
   * partition's messages up to that number.
   */
  | {
      readonly kind: "messages-sent" | "messages-resumed" | "messages-acknowledged";
      readonly other: number;
      readonly last: number;
    }
  /** All partitions were replaced. `rows` has the store of each new partition, whose log continues after `position`. */
  | {
      readonly kind: "grown";
      readonly layout: PartitionLayout;
      readonly position: number;
      readonly rows: readonly StoreReader[];
      /** The position that each ready invocation had in its line of a limit queue, by ID. */
      readonly queuePositions: ReadonlyMap<string, number>;
    }
  /** A handler process has closed its endpoint. */
  | { readonly kind: "handlers-stopping"; readonly process: number }
  /** A handler process died. The executions that were running in it have a "step-began" event but no "step-ended" event. */
  | { readonly kind: "handlers-died"; readonly process: number }
  /** A fault started that may prevent the engine and live handler processes from communicating. */
  | { readonly kind: "divided" }
  /**
   * A client started an operation. `invocation` is the invocation that the operation refers to, if the client knows the id.
   * For a call or send whose effect on an object can be checked, `detail` is the output of `describeObjectOperation`. Only
   * such operations may write to that object. For other operations, `detail` is free text.
   *
   * The following verbs are checked, but others may occur:
   * - call, which waits for the outcome, and send, which does not
   * - attach, which waits for the outcome of an earlier submission, and output, which requests it without waiting
   * - status, whose response body is the status
   * - signal, cancel and kill
   */
  | {
      readonly kind: "client-sent";
      readonly operation: number;
      readonly verb: string;
      readonly invocation: string | undefined;
      readonly idempotencyKey: string | undefined;
      readonly detail: string;
    }
  /**
   * A client received the result of an operation. The outcome is one of:
   * - "ok": the operation succeeded, and the body is the response.
   * - "refused": the engine did not perform the operation.
   * - "failed": the invocation's outcome is a failure.
   * - "unknown": the connection broke before a response arrived.
   */
  | {
      readonly kind: "client-told";
      readonly operation: number;
      readonly outcome: "ok" | "refused" | "failed" | "unknown";
      /** The HTTP status, or 0 if there was no response. */
      readonly status: number;
      readonly invocation: string | undefined;
      readonly body: string;
    };

export type EventOf<Kind extends WorldEvent["kind"]> = Extract<WorldEvent, { readonly kind: Kind }>;

/** The messages that an engine and a handler exchange. */
export type Effect = EventOf<"attempt-started" | "delivered" | "run-acked" | "received">;
