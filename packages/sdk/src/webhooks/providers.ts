/** Verifiers for Standard Webhooks, GitHub and Stripe. */
import {
  decodeBase64,
  type Duration,
  MINUTE,
  SECOND,
  toHex,
  type Verification,
  warnOfUnknownOptions,
} from "@holdfast/protocol";

import { toMilliseconds } from "../definition/durations.ts";
import {
  verifier,
  type Verifier,
  type VerifierSettings,
  type WebhookRequest,
} from "../definition/webhook-options.ts";
import { hmacMatches, requireWebhookSecrets } from "./hmac.ts";

/** One signing secret, or several during a rotation. `undefined` is an error, and is allowed only to match `process.env`. */
export type WebhookSecrets = string | undefined | ReadonlyArray<string | undefined>;

export interface VerifierOptions extends Pick<VerifierSettings, "queue"> {
  /** The secrets, or a function that returns them for each request. */
  readonly secret: WebhookSecrets | ((request: WebhookRequest) => WebhookSecrets | Promise<WebhookSecrets>);
}

export interface TimedVerifierOptions extends VerifierOptions {
  /** How far the signed timestamp may be from the time when the server received the request. Default "5m". */
  readonly tolerance?: Duration;
}

const TOLERANCE_MS = 5 * MINUTE;
const MISMATCH: Verification = { ok: false, reason: "the signature does not match" };
const STALE: Verification = {
  ok: false,
  reason:
    "the timestamp is too far from the server's time. Check the clocks of the sender and the server, or increase the verifier's tolerance",
};

/**
 * Verifies the symmetric signatures of Standard Webhooks, in `webhook-*` or `svix-*` headers. Deduplicates by message ID.
 *
 * @throws TypeError if a secret is missing, empty or not Base64.
 */
export function verifyStandardWebhook(options: TimedVerifierOptions): Verifier {
  warnOfUnknownOptions(options, { secret: true, tolerance: true, queue: true }, "verifyStandardWebhook");
  const secretsFor = secretSource(options, "verifyStandardWebhook", standardKey);
  const isRecent = timestampCheck(options);
  return verifier({ queue: options.queue }, async (request) => {
    const { headers, body } = request;
    const prefix = headers.has("svix-signature") && !headers.has("webhook-signature") ? "svix" : "webhook";
    const [id, timestamp, list] = ["id", "timestamp", "signature"].map((name) =>
      headers.get(`${prefix}-${name}`),
    );
    if (!id || !timestamp || !list)
      return missingHeader(`${prefix}-id, ${prefix}-timestamp or ${prefix}-signature`);
    const signature = valuesAfter("v1,", list.split(" "));
    const content = [`${id}.${timestamp}.`, body];
    const secret = await secretsFor(request);
    if (!(await hmacMatches({ secret, content, signature, encoding: "base64" }))) return MISMATCH;
    return isRecent(timestamp, request) ? { ok: true, id } : STALE;
  });
}

/**
 * Verifies `x-hub-signature-256`. Deduplicates by `x-github-delivery` together with a hash of the body.
 *
 * @throws TypeError if a secret is missing or empty.
 */
export function verifyGitHub(options: VerifierOptions): Verifier {
  warnOfUnknownOptions(options, { secret: true, queue: true }, "verifyGitHub");
  const secretsFor = secretSource(options, "verifyGitHub", String);
  return verifier({ queue: options.queue }, async (request) => {
    const { headers, body } = request;
    const signature = valuesAfter("sha256=", [headers.get("x-hub-signature-256") ?? ""]);
    if (signature.length === 0) return missingHeader("x-hub-signature-256");
    const secret = await secretsFor(request);
    if (!(await hmacMatches({ secret, content: body, signature, encoding: "hex" }))) return MISMATCH;
    // GitHub does not sign the delivery ID. Without the hash, a captured request could take the ID of another delivery.
    const hash = toHex(new Uint8Array(await crypto.subtle.digest("SHA-256", body), 0, 16));
    return { ok: true, id: `${headers.get("x-github-delivery") ?? ""}.${hash}` };
  });
}

/**
 * Verifies `stripe-signature`. Deduplicates by the event ID in the body.
 *
 * @throws TypeError if a secret is missing or empty.
 */
export function verifyStripe(options: TimedVerifierOptions): Verifier {
  warnOfUnknownOptions(options, { secret: true, tolerance: true, queue: true }, "verifyStripe");
  const secretsFor = secretSource(options, "verifyStripe", String);
  const isRecent = timestampCheck(options);
  return verifier({ queue: options.queue }, async (request) => {
    const { headers, body } = request;
    const items = (headers.get("stripe-signature") ?? "").split(",");
    const [timestamp] = valuesAfter("t=", items);
    if (timestamp === undefined) return missingHeader("stripe-signature");
    const [secret, signature] = [await secretsFor(request), valuesAfter("v1=", items)];
    if (!(await hmacMatches({ secret, content: [`${timestamp}.`, body], signature, encoding: "hex" })))
      return MISMATCH;
    return isRecent(timestamp, request) ? { ok: true, id: readEventId(body) } : STALE;
  });
}

/** Checks fixed secrets immediately, so that a process with a missing secret fails at startup. */
function secretSource<Key>(
  options: VerifierOptions,
  owner: string,
  keyOf: (secret: string) => Key,
): (request: WebhookRequest) => Promise<readonly Key[]> {
  const secret = (options as VerifierOptions | undefined)?.secret;
  const keysOf = (provided: WebhookSecrets): Key[] =>
    requireWebhookSecrets(provided, owner).map((each) => keyOf(each));
  if (typeof secret === "function") return async (request) => keysOf(await secret(request));
  const keys = keysOf(secret);
  return () => Promise.resolve(keys);
}

function standardKey(secret: string): Uint8Array {
  const text = secret.trim().replace(/^whsec_/, "");
  const key = decodeBase64(text.padEnd(4 * Math.ceil(text.length / 4), "="));
  if (key !== undefined && key.length > 0) return key;
  throw new TypeError('verifyStandardWebhook: a secret must be non-empty Base64, optionally after "whsec_".');
}

function timestampCheck({
  tolerance,
}: TimedVerifierOptions): (seconds: string, request: WebhookRequest) => boolean {
  const toleranceMs = toMilliseconds(tolerance, "tolerance") ?? TOLERANCE_MS;
  return (seconds, { receivedAt }) => Math.abs(receivedAt - Number(seconds) * SECOND) <= toleranceMs;
}

function valuesAfter(prefix: string, items: readonly string[]): string[] {
  return items.filter((item) => item.startsWith(prefix)).map((item) => item.slice(prefix.length));
}

function missingHeader(header: string): Verification {
  return { ok: false, reason: `the header ${header} is missing or malformed` };
}

function readEventId(body: Uint8Array): string | undefined {
  try {
    const { id } = JSON.parse(new TextDecoder().decode(body)) as { readonly id?: unknown };
    return typeof id === "string" ? id : undefined;
  } catch {
    return undefined; // The request is genuine, so the handler receives it even though it is not an event.
  }
}
