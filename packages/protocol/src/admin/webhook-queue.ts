/** The queue of webhook deliveries that could not be verified when they arrived. */

/** A delivery is `waiting` for its verifier, or the verifier or the server has `rejected` it. */
export const QUEUED_DELIVERY_STATUSES = ["waiting", "rejected"] as const;

/** Omits the URL, the headers and the body, which are unverified and can contain secrets. */
export type QueuedDelivery = {
  readonly id: string;
  readonly service: string;
  readonly handler: string;
  /** The object or workflow key in the URL; "" for a plain service. */
  readonly key: string;
  readonly status: (typeof QUEUED_DELIVERY_STATUSES)[number];
  readonly receivedAt: string;
  /** The space that the delivery takes up in the queue. */
  readonly bytes: number;
  /** The reason for the rejection, or the error of the last attempt. */
  readonly error?: string;
};

/** Selects the deliveries that match all specified fields. */
export type WebhookQueueFilter = {
  readonly [Field in "id" | "service" | "handler" | "key" | "status"]?: QueuedDelivery[Field] | undefined;
};

/** The number of deliveries that a request has deleted, or has made wait for verification again. */
export type WebhookQueueChange = { readonly count: number };
