/** The error with which the in-process client reports the failure of an invocation. */
import {
  readAbandonedSteps,
  toStopDetails,
  decodeValue,
  type CancelReason,
  type Failure,
} from "@holdfast/protocol";

/** Thrown when an invocation failed, was cancelled or was killed. */
export class InvocationFailedError extends Error {
  override readonly name = "InvocationFailedError";
  /** The code of the handler's `TerminalError`. Defaults to `status`. */
  readonly code: string | number;
  /** An HTTP status code. It is 500 unless the handler set another, and 409 for cancelled and killed invocations. */
  readonly status: number;
  readonly invocationId: string;
  /** The name of the error that the handler threw, e.g. "TerminalError". */
  readonly errorName: string;
  /** The data of the handler's `TerminalError`. */
  readonly data: unknown;
  /** Why the invocation was cancelled, if it was. */
  readonly cancelReason: CancelReason | undefined;
  /** The steps that were still running when the invocation failed. */
  readonly abandonedSteps: readonly string[];

  constructor(invocationId: string, failure: Failure) {
    super(failure.message);
    const metadata = new Map(failure.metadata ?? []);
    const data = metadata.get("holdfast.data");
    this.code = metadata.get("holdfast.code") ?? failure.code;
    this.status = failure.code;
    this.cancelReason = toStopDetails(failure).cancelReason;
    this.abandonedSteps = readAbandonedSteps(failure);
    this.invocationId = invocationId;
    this.errorName = metadata.get("holdfast.name") ?? "TerminalError";
    this.data = data === undefined ? undefined : decodeValue(new TextEncoder().encode(data));
  }
}
