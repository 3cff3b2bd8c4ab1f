/** The handler options for webhooks, and their representation in the manifest. */
import {
  DAY,
  HEADER_NAME_PATTERN,
  isWellFormedMediaType,
  warnOfUnknownOptions,
  type HandlerKind,
  type HandlerManifest,
  type Verification,
} from "@holdfast/protocol";

import type { ExecutionOptions } from "./execution-options.ts";

/** A request that has not been verified yet. Trust only the parts that its signature covers. */
export interface WebhookRequest {
  /** The exact bytes of the body. */
  readonly body: Uint8Array<ArrayBuffer>;
  /** The path and query as the server received them, such as "/hooks/sms/send?id=1". An older server passes "". */
  readonly url: string;
  /** All headers, keyed by lowercase name. `authorization` is absent if it contains an ingress token. */
  readonly headers: ReadonlyMap<string, string>;
  /** The object or workflow key in the URL; "" for a plain service. */
  readonly key: string;
  /** The server's time when it received the request, in epoch milliseconds. Compare timestamps with this value. */
  readonly receivedAt: number;
}

/** Tells the server how to treat the requests that a verifier checks. */
export interface VerifierSettings {
  /**
   * The headers that contain a secret. Only the verifier receives them, and no invocation stores them. Include
   * `authorization` if the provider sends a bearer token, so that the server does not treat it as an ingress token.
   */
  readonly secretHeaders?: readonly string[] | undefined;
  /**
   * If true, the server stores a request to `/send` that cannot be verified now, responds with 202, and verifies it later. Use
   * this for a provider that does not retry, such as GitHub. Default false.
   */
  readonly queue?: boolean | undefined;
}

/**
 * Decides whether a request is genuine. It can run more than once for a request. If it throws, the server responds with 503,
 * so that the provider retries, or queues the request.
 */
export type Verifier = ((request: WebhookRequest) => Verification | Promise<Verification>) & {
  readonly settings?: VerifierSettings;
};

/**
 * Creates a verifier that has settings. The settings of `verify` itself are retained.
 *
 * @throws TypeError if a setting is invalid.
 * @example
 * verifier({ secretHeaders: ["x-gitlab-token"] }, ({ headers }) => checkToken(headers.get("x-gitlab-token")))
 */
export function verifier(settings: VerifierSettings, verify: Verifier): Verifier {
  if (typeof verify !== "function")
    throw new TypeError("verifier requires settings and a function: verifier({ … }, (request) => …).");
  warnOfUnknownOptions(settings, { secretHeaders: true, queue: true }, "verifier");
  const { secretHeaders = [], queue = verify.settings?.queue ?? false } = settings;
  if (typeof queue !== "boolean")
    throw new TypeError("The queue option of a verifier must be true or false.");
  if (!Array.isArray(secretHeaders) || !secretHeaders.every(isHeaderName))
    throw new TypeError('secretHeaders must be an array of header names, such as ["x-gitlab-token"].');
  const names = [
    ...(verify.settings?.secretHeaders ?? []),
    ...secretHeaders.map((name) => name.toLowerCase()),
  ];
  return Object.assign((request: WebhookRequest) => verify(request), {
    settings: { secretHeaders: [...new Set(names)], queue },
  });
}

function isHeaderName(name: unknown): name is string {
  return typeof name === "string" && HEADER_NAME_PATTERN.test(name.toLowerCase());
}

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
  /** Sends a string result as text with this content type, such as "text/xml", instead of as JSON. Requires `verify`. */
  readonly responseType?: string;
}

/** Providers retry a delivery for about three days, which is longer than the server's default retention. */
const DELIVERY_RETENTION_MS = 7 * DAY;

/** Throws a TypeError if the options are invalid. `what` names the handler. */
export function checkWebhookOptions(
  options: WebhookOptions & { readonly schedule?: unknown },
  kind: HandlerKind,
  what: string,
): void {
  const { verify, idempotencyHeader: header, responseType } = options;
  // `verify: undefined` is rejected, because it would silently disable verification. The value may be a secret, so the
  // message omits it.
  if ("verify" in options && typeof verify !== "function")
    throw new TypeError(`The verify option of ${what} must be a function, such as verifyGitHub({ secret }).`);
  if (verify !== undefined && options.schedule !== undefined)
    throw new TypeError(
      `${what} cannot have both verify and schedule, because scheduled calls are not signed.`,
    );
  if (responseType !== undefined && (verify === undefined || !isWellFormedMediaType(responseType)))
    throw new TypeError(
      `The responseType option of ${what} requires verify, and must be a content type, such as "text/xml".`,
    );
  if (header === undefined) return;
  if (!isHeaderName(header))
    throw new TypeError(
      `The idempotencyHeader option of ${what} must be a header name, such as "webhook-id".`,
    );
  if (verify?.settings?.secretHeaders?.includes(header.toLowerCase()) === true)
    throw new TypeError(
      `The idempotencyHeader of ${what} cannot be a secret header, because its value is stored.`,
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
  const { verify, idempotencyHeader, responseType } = options;
  const header =
    idempotencyHeader === undefined ? {} : { idempotencyHeader: idempotencyHeader.toLowerCase() };
  if (verify === undefined) return header;
  const retention = kind === "run" ? "workflowRetention" : "idempotencyRetention";
  const kept =
    (service[retention] ?? undefined) === undefined ? { [`${retention}Ms`]: DELIVERY_RETENTION_MS } : {};
  const { secretHeaders = [], queue } = verify.settings ?? {};
  return {
    ...header,
    ...kept,
    verifies: true,
    ...(responseType !== undefined && { responseType }),
    ...(secretHeaders.length > 0 && { secretHeaders }),
    ...(queue === true && { queuesUnverified: true }),
  };
}
