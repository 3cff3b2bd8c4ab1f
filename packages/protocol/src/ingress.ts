/** Bodies and headers of the ingress, the HTTP API for callers. Error responses have a `ErrorBody` body. */

/** The headers that the ingress reads or writes. Their names are lowercase and compatible with Restate's clients. */
export const IngressHeader = {
  /** Request: calls with the same key and target share one invocation, so later calls get the result of the first. */
  idempotencyKey: "idempotency-key",
  /** Response: id of the invocation. */
  invocationId: "x-restate-id",
  /** Response: time until which the stored result can be read again, as an ISO date. */
  idempotencyExpires: "idempotency-expires",
  /** Error response: the `source` of the problem. */
  errorSource: "x-restate-error-source",
  /** Error response: marks an `outcome-unknown` error that must not be retried, because the call could run twice. */
  final: "x-holdfast-final",
  /** For Restate SDK handlers: the path and query of the request that called them. */
  ingressPath: "x-restate-ingress-path",
  /** Request, from Restate's clients: the limit key of the call. */
  limitKey: "x-restate-limit-key",
  /** Request: the queueing options of the call, such as "priority=3, expireAfter=5m". */
  queue: "x-holdfast-queue",
} as const;

/** Response of a send (202). */
export type SendResponse = {
  readonly invocationId: string;
  /**
   * `PreviouslyAccepted` means that the idempotency key or workflow key was used before. `invocationId` then identifies the
   * existing invocation.
   */
  readonly status: "Accepted" | "PreviouslyAccepted";
  /** When a delayed invocation starts, as an ISO date. */
  readonly executionTime?: string;
};

/** The response to a lookup. The id is derived from the address, so the invocation might not exist. */
export type IdLookupResult = { readonly invocationId: string };

/** Response to completing an awakeable (202). */
export type CompleteAwakeableResponse = {
  /** `ignored`: the awakeable was already settled, or its invocation has completed or is unknown. */
  readonly status: "accepted" | "ignored";
};

/** State of a promise: `GET /restate/promises/{workflow}/{key}/{name}`. */
export type PromiseState =
  | { readonly status: "pending" }
  | { readonly status: "resolved"; readonly value?: unknown }
  | { readonly status: "rejected"; readonly failure: { readonly code: number; readonly message: string } };

/** Response to `POST /restate/promises/{workflow}/{key}/{name}/resolve` and `/reject` (200). */
export type SettlePromiseResponse = PromiseState & {
  /** `already`: the promise already had this outcome. A different outcome is rejected with `promise-already-completed`. */
  readonly settled: "now" | "already";
};

/** `GET /restate/health` on the ingress. */
export type IngressHealth = { readonly services: readonly string[] };

/** The response to a webhook delivery that waits in the queue for verification. It has no invocation yet. */
export type WebhookQueuedResponse = { readonly status: "Queued"; readonly deliveryId: string };
