/** The version-independent subset of HTTP that a session needs: one request and its response, both as byte streams. */

import type { IncomingHttpHeaders } from "node:http";

import { HoldfastError } from "@holdfast/protocol";

/** The cluster name that endpoints and admin API clients see. The cluster consists of a single process. */
export const RESTATE_CLUSTER_NAME = "holdfast";

/** Headers sent with every request to a Restate SDK endpoint. A registration's headers cannot override them. */
export const RESTATE_ENDPOINT_HEADERS: Readonly<Record<string, string>> = {
  "x-restate-cluster-name": RESTATE_CLUSTER_NAME,
};

/** The maximum size of the messages that are waiting to be recorded. Above this, reading the response is paused. */
export const RESPONSE_BACKPRESSURE_BYTES: number = 1024 * 1024;
/** The overhead counted for each message in addition to its body, which may be empty. */
export const MESSAGE_OVERHEAD_BYTES = 512;

export type HttpExchangeHead = {
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
};

/** No method throws or calls the listener synchronously. */
export interface EndpointStream {
  /** Call only after `onWritable`. If it returns false, wait for the next `onWritable`. */
  write(bytes: Uint8Array): boolean;
  end(): void;
  /** Stops reading until `resume` is called. Bytes in flight may still arrive. */
  pause(): void;
  resume(): void;
  /** Aborts the request and the response. The listener is not called again. */
  cancel(): void;
}

export interface HttpExchangeEvents {
  onWritable(): void;
  onHead(status: number, headers: IncomingHttpHeaders): void;
  onData(chunk: Uint8Array): void;
  /** Called when the response is complete. No further calls follow. */
  onEnd(): void;
  /**
   * Called when the exchange fails. `isReached` is true if the endpoint may have acted on the request. No further calls
   * follow.
   */
  onBroken(reason: string, isReached: boolean): void;
}

export interface HttpTransport {
  open(request: HttpExchangeHead, listener: HttpExchangeEvents): EndpointStream;
  readonly isReachable: boolean;
  /** The number of concurrent exchanges that the endpoint is expected to accept, if known. */
  readonly exchangesMax?: number | undefined;
  close(): void;
}

/**
 * Returns a short reason for a connection failure. Uses the error code if there is one, and never includes text from the
 * network.
 */
export function connectionErrorText(error: unknown): string {
  if (error instanceof HoldfastError) return error.message;
  if (!(error instanceof Error)) return String(error);
  // If the host name resolved to several addresses, report the first error.
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
  const { code, message } = first as NodeJS.ErrnoException;
  return code ?? message;
}
