/** The handler options for webhooks, and their representation in the manifest. */
import {
  DAY,
  HEADER_NAME,
  type HandlerKind,
  type HandlerManifest,
  type Verification,
} from "@holdfast/protocol";

import type { ExecutionOptions } from "./options.ts";

/** A request that has not been verified yet. Trust only the parts that its signature covers. */
export interface WebhookRequest {
  /** The exact bytes of the body. */
  readonly body: Uint8Array<ArrayBuffer>;
  /** The headers, keyed by lowercase name, without `authorization` and `cookie`. */
  readonly headers: ReadonlyMap<string, string>;
  /** The object or workflow key in the URL; "" for a plain service. */
  readonly key: string;
  /** The server's time when it received the request, in epoch milliseconds. Compare timestamps with this value. */
  readonly receivedAt: number;
}

/** Decides whether a request is genuine. If it throws, the server responds with 503, so that the provider retries. */
export type Verifier = (request: WebhookRequest) => Verification | Promise<Verification>;

export interface WebhookOptions {
  /**
   * Verifies each request before the server accepts it. The signature replaces the ingress token, so the handler is exempt
   * from `ingress.auth`. Other handlers and schedules cannot call the handler.
   *
   * @example verify: verifyStripe({ secret: process.env.STRIPE_WEBHOOK_SECRET })
   */
  readonly verify?: Verifier;
  /** The request header that contains the idempotency key. It takes precedence over the ID that a verifier returns. */
  readonly idempotencyHeader?: string;
}

/** Providers retry a delivery for about three days, which is longer than the server's default retention. */
const DELIVERY_RETENTION_MS = 7 * DAY;

/** Throws a TypeError if the options are invalid. `what` names the handler. */
export function checkWebhookOptions(
  options: WebhookOptions & { readonly schedule?: unknown },
  kind: HandlerKind,
  what: string,
): void {
  const { verify, idempotencyHeader: header } = options;
  // `verify: undefined` is rejected, because it would silently disable verification. The value may be a secret, so the
  // message omits it.
  if ("verify" in options && typeof verify !== "function")
    throw new TypeError(`The verify option of ${what} must be a function, such as verifyGitHub({ secret }).`);
  if (verify !== undefined && options.schedule !== undefined)
    throw new TypeError(
      `${what} cannot have both verify and schedule, because scheduled calls are not signed.`,
    );
  if (header === undefined) return;
  if (typeof header !== "string" || !HEADER_NAME.test(header.toLowerCase()))
    throw new TypeError(
      `The idempotencyHeader option of ${what} must be a header name, such as "webhook-id".`,
    );
  if (kind === "run" && verify === undefined)
    throw new TypeError(
      `${what} runs once per workflow key, so idempotencyHeader requires the verify option.`,
    );
}

export function webhookManifest(
  { kind, options }: { readonly kind: HandlerKind; readonly options: WebhookOptions },
  service: ExecutionOptions,
): Partial<HandlerManifest> {
  const { verify, idempotencyHeader } = options;
  const header =
    idempotencyHeader === undefined ? {} : { idempotencyHeader: idempotencyHeader.toLowerCase() };
  if (verify === undefined) return header;
  const retention = kind === "run" ? "workflowRetention" : "idempotencyRetention";
  const kept =
    (service[retention] ?? undefined) === undefined ? { [`${retention}Ms`]: DELIVERY_RETENTION_MS } : {};
  return { ...header, ...kept, verifies: true };
}
