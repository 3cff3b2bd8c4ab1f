/** Describes failed attempts and steps, for logs. */

import type { Invocation } from "@holdfast/engine";

export type AttemptFailure = {
  readonly invocation: Readonly<Invocation>;
  readonly attempt: number;
  /**
   * Where the failure was detected: in the handler's process, which also logs it; on the connection to that process; or in
   * the engine, for example because the handler called a service that is not registered.
   */
  readonly by: "handler" | "connection" | "engine";
  /** A code from the error catalog, or "handler-error". */
  readonly code: string;
  readonly message: string;
  /** The step that failed, or "" if the failure was not in a step. */
  readonly step: string;
  /** The number of times that the step has failed, if it is retried within the attempt. */
  readonly executions?: number;
  /** The time until the next retry, in ms. Undefined if the invocation is paused or has completed and will not be retried. */
  readonly nextTryMs: number | undefined;
};

export interface FailureListener {
  write(failure: AttemptFailure): void;
}
