/** The public types of interceptors. They are here because an embedded server passes interceptors to the SDK. */

/** Code that runs around every attempt or step. The first interceptor in a list is the outermost. */
export interface Interceptor {
  /**
   * Wraps one attempt. `next()` runs the handler, and resolves when the attempt ends for any reason. An error that is thrown
   * before `next()` fails the attempt, but never the invocation. A later error is only logged.
   */
  attempt?(info: AttemptInfo, next: () => Promise<AttemptOutcome>): unknown;
  /**
   * Wraps one execution of a step function, and is not called for a recorded result. `next()` settles like the function, or
   * rejects when the step is aborted. Throw to replace the function's error. A successful result cannot be changed.
   */
  step?(info: StepInfo, next: () => Promise<unknown>): unknown;
}

export interface AttemptInfo {
  readonly invocationId: string;
  readonly service: string;
  readonly handler: string;
  /** The key of the object or workflow, or "" for a service. */
  readonly key: string;
  readonly scope: string | undefined;
  /** The number of the attempt, starting at 1. */
  readonly attempt: number;
  /** The headers of the call, with lowercase names. */
  readonly headers: ReadonlyMap<string, string>;
  /** The W3C trace ID that the invocation's attempts and callees share. */
  readonly traceId: string;
  /** The parent for spans: the server's span of this attempt, or else the caller's span. Undefined if neither exists. */
  readonly traceparent: string | undefined;
  readonly tracestate: string | undefined;
  /** True if no caller supplied a trace context, so the application has not made a sampling decision yet. */
  readonly isNewTrace: boolean;
}

export interface StepInfo extends AttemptInfo {
  /** The name of the step in the journal. */
  readonly name: string;
  readonly isUndo: boolean;
  readonly idempotencyKey: string;
}

export type AttemptOutcome =
  /** The invocation has its result, or continues in a later attempt. */
  | { readonly status: "succeeded" | "suspended"; readonly error?: undefined }
  | {
      /**
       * - failed: The invocation ends with a terminal error, which can be a cancellation.
       * - errored: Only the attempt failed. The retry policy decides what happens next.
       * - aborted: The attempt was ended from outside, for example by a kill or a lost connection.
       */
      readonly status: "failed" | "errored" | "aborted";
      readonly error: Error;
    };
