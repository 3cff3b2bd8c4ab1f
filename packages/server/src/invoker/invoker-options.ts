/** The dependencies and limits of the invoker. */

import type { RecordBody, Tables } from "@holdfast/engine";

import type { BodyProcessor } from "../bodies/body-processor.ts";
import type { HandlerMeters } from "../metrics/handler-meters.ts";
import type { EngineClock } from "../partition/engine-clock.ts";
import type { EventBarrier } from "../partition/event-barrier.ts";
import type { InvocationIds } from "../partition/invocation-ids.ts";
import type { InvocationTracer } from "../tracing/invocation-tracer.ts";
import type { FailureListener } from "./attempt-failure.ts";
import type { WasCodeReplaced } from "./unfit-code.ts";
import type { NoTransport, Transport } from "./wire.ts";

export type InvokerOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly bodies: BodyProcessor;
  readonly ids: InvocationIds;
  readonly meters: HandlerMeters;
  /** The maximum number of concurrent attempts. Further attempts wait in the order in which they became due. */
  readonly attemptsMax: number;
  /** See `JournalBudget`. */
  readonly journalBudgetBytes: number;
  /** Throws if the record cannot be encoded. */
  readonly submit: (body: RecordBody, done: () => void) => void;
  /** Requests a call to `flush` at the end of the current tick. */
  readonly requestTick: () => void;
  /** Returns the position up to which the log is durable. */
  readonly position: () => number;
  /** Calls `act` once it is certain that no other process has taken over. Waits only if the log is shared. */
  readonly whenLeading: (act: () => void) => void;
  /** Returns the transport for a deployment, or the reason why there is none. */
  readonly transportFor: (deployment: string) => Transport | NoTransport;
  /** Returns undefined if there is only one partition. */
  readonly eventBarrier?: () => EventBarrier | undefined;
  readonly onDeploymentsChanged: () => void;
  /** Flushes the buffered messages of every transport. */
  readonly sendOnWires: () => void;
  /** Undefined if tracing is off. */
  readonly tracer: InvocationTracer | undefined;
  /** Undefined if failures are not logged. */
  readonly failureLog: FailureListener | undefined;
  readonly hadOtherCode?: WasCodeReplaced | undefined;
};
