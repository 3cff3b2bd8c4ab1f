/** Makes one attempt to deliver an alert, and classifies the response. */

import { createHmac } from "node:crypto";

import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";
import { HOUR, SECOND, formatDuration, toSingleLine } from "@holdfast/protocol";

import { formatAlertBodies } from "./alert-formats.ts";
import type { Alert } from "./alert.ts";
import { truncateUtf8 } from "./chat-text.ts";
import type { AlertReceiver } from "./receivers.ts";

/**
 * URL parts shorter than this are not redacted on their own, because they also occur in ordinary text. They are redacted
 * only as part of the whole path or parameter.
 */
const PART_LENGTH_MIN = 6;
/** Fixed parts of the products' URLs that also occur in their error messages. */
const PUBLIC_WORDS = /^(services|webhooks?|spaces|messages|workflows|triggers|manual|invoke|enqueue)$/i;

const TIMEOUT_MS = 10 * SECOND;
const READ_BYTES_MAX = 16_384;
const SHOWN_BYTES_MAX = 1_000;
const RETRY_AFTER_MS_MAX = HOUR;
/**
 * These statuses mean that the message itself is unacceptable, so a retry cannot succeed. After any other failure, the alert
 * stays queued.
 */
const REJECTIONS = new Set([400, 413, 422]);
/** These statuses mean that the receiver is busy or down, regardless of the message. */
const UNAVAILABLE = new Set([408, 429, 503, 504]);

export type AlertSendResult = {
  readonly outcome: "accepted" | "rejected" | "failed";
  /** Absent if there was no response. */
  readonly status?: number;
  /** The response body, truncated and with secrets redacted. */
  readonly body?: string;
  /** An error message that describes the failure and suggests what to check. Absent if the alert was accepted. */
  readonly error?: string;
  readonly retryAfterMs?: number | undefined;
  /**
   * True if the failure may be specific to this alert. For example, a firewall may block the alert's text, or the receiver
   * may fail on its event type.
   */
  readonly mayAcceptOthers?: boolean;
};

export type PostAlertOptions = { readonly signal: AbortSignal; readonly timeoutMs?: number | undefined };

/** Posts an alert to a receiver. Receiver and network failures are reported in the result, not thrown. */
export async function postAlert(
  alert: Alert,
  receiver: AlertReceiver,
  options: PostAlertOptions,
): Promise<AlertSendResult> {
  let attempt: AlertSendResult = { outcome: "accepted" };
  for (const body of formatAlertBodies(alert, receiver)) {
    attempt = await post(alert.id, JSON.stringify(body), receiver, options);
    if (attempt.outcome === "failed") break;
  }
  return attempt;
}

/** Returns the signature headers defined by the Standard Webhooks specification. `now` is in milliseconds. */
export function signAlertWebhook(
  id: string,
  body: string,
  keys: readonly Buffer[],
  now: number,
): Record<string, string> {
  if (keys.length === 0) return {};
  const timestamp = String(Math.floor(now / SECOND));
  const sign = (key: Buffer): string =>
    `v1,${createHmac("sha256", key).update(`${id}.${timestamp}.${body}`).digest("base64")}`;
  return { "webhook-id": id, "webhook-timestamp": timestamp, "webhook-signature": keys.map(sign).join(" ") };
}

async function post(
  id: string,
  body: string,
  receiver: AlertReceiver,
  { signal, timeoutMs = TIMEOUT_MS }: PostAlertOptions,
): Promise<AlertSendResult> {
  const { url, format, credentials, signingKeys } = receiver;
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), timeoutMs);
  try {
    const response = await fetch(url, {
      method: "POST",
      headers: {
        "content-type": format === "webhook" ? "application/json" : "application/json; charset=utf-8",
        "user-agent": "Holdfast",
        ...(credentials === undefined
          ? {}
          : { authorization: `Basic ${Buffer.from(credentials).toString("base64")}` }),
        // The receiver compares the timestamp with its own clock, so use the system clock instead of the engine's.
        ...signAlertWebhook(id, body, signingKeys, Date.now()),
      },
      body,
      redirect: "manual",
      signal: AbortSignal.any([signal, timeout.signal]),
    });
    return classify(response, await readBodyPrefix(response), receiver);
  } catch (error) {
    const reason = timeout.signal.aborted
      ? `The receiver did not respond within ${formatDuration(timeoutMs)}. Check the receiver, and the network between it and this server`
      : networkError(error);
    return { outcome: "failed", error: reason + unusedProxyAdvice(url) };
  } finally {
    clearTimeout(timer);
  }
}

async function readBodyPrefix({ body }: Response): Promise<string> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes >= READ_BYTES_MAX) break;
    }
  } catch {
    // The status is valid even if the body is incomplete.
  }
  return Buffer.concat(chunks).toString("utf8", 0, READ_BYTES_MAX);
}

function classify({ status, headers }: Response, text: string, receiver: AlertReceiver): AlertSendResult {
  // Omit the body of a redirect. It repeats the new location, which can contain another secret.
  const isRedirect = status >= 300 && status < 400;
  const body = isRedirect ? "" : toSingleLine(truncateUtf8(redactSecrets(text, receiver), SHOWN_BYTES_MAX));
  const effective = receiver.format === "teams" && status === 200 ? connectorStatus(text) : status;
  if (effective >= 200 && effective < 300) return { outcome: "accepted", status, body };
  const delayMs = retryAfterMs(headers, text);
  return {
    outcome: REJECTIONS.has(effective) ? "rejected" : "failed",
    status,
    body,
    error: statusError(effective, receiver),
    retryAfterMs: delayMs,
    mayAcceptOthers: effective >= 400 && !UNAVAILABLE.has(effective) && delayMs === undefined,
  };
}

/** Teams connectors report a failed delivery in the body of a response with status 200. */
function connectorStatus(body: string): number {
  const status = /Teams endpoint returned HTTP error (\d{3})/i.exec(body)?.[1];
  if (status !== undefined) return Number(status);
  return /^Webhook message delivery failed/i.test(body) ? 502 : 200;
}

function statusError(status: number, { format }: AlertReceiver): string {
  const code = `(status ${status})`;
  if (REJECTIONS.has(status))
    return `The receiver rejected the alert ${code}. Check that it expects the format "${format}", and that its URL and key are correct`;
  if (status < 400)
    return `The receiver responded with a redirect ${code}, which Holdfast does not follow. Configure the final URL`;
  if (status === 401 || status === 403)
    return `The receiver denied access ${code}. Check the configured URL and credentials`;
  if (status === 404 || status === 410)
    return `The configured URL was not found at the receiver ${code}. Check whether the webhook or its channel was removed`;
  if (status === 429)
    return `The receiver is limiting the request rate ${code}. Check whether other senders use the same webhook`;
  if (status >= 500 || status === 408)
    return `The receiver failed to process the request ${code}. Check the receiver, or a proxy in front of it`;
  return `The receiver did not accept the request ${code}. Check the configured URL and format`;
}

/** Error messages of `fetch` can contain the URL, so only the code is used. */
function networkError(error: unknown): string {
  const { code } = ((error as Error).cause ?? {}) as { readonly code?: unknown };
  if (typeof code !== "string")
    return "This server could not send the request. Check the configured URL: Node blocks some ports, such as 6000";
  if (code === "ENOTFOUND" || code === "EAI_AGAIN")
    return `This server cannot resolve the receiver's host name (${code}). Check the configured URL and this server's DNS`;
  if (/CERT|TLS|SSL|SIGNATURE/.test(code))
    return `The TLS handshake failed (${code}). Check the URL and the receiver's certificate. To trust a private CA, set NODE_EXTRA_CA_CERTS`;
  return `The connection to the receiver failed (${code}). Check the configured URL, the receiver, and the network between it and this server`;
}

/** `fetch` ignores the proxy variables unless Node was started with an option. The advice omits their values. */
function unusedProxyAdvice({ protocol }: URL): string {
  const { env, execArgv } = process;
  const name = protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const options = [...execArgv, ...(env["NODE_OPTIONS"] ?? "").split(" ")];
  const isEnabled = env["NODE_USE_ENV_PROXY"] === "1" || options.includes("--use-env-proxy");
  if (isEnabled || !(env[name] || env[name.toLowerCase()])) return "";
  return `. Alerts use ${name} only if the server starts with NODE_USE_ENV_PROXY=1`;
}

/** Parses `Retry-After`, which contains either seconds or a date. Discord also sends `retry_after` in the body, in seconds. */
function retryAfterMs(headers: Headers, body: string): number | undefined {
  const value = headers.get("retry-after") ?? /"retry_after":\s*([\d.]+)/.exec(body)?.[1];
  if (value === undefined) return undefined;
  // A date is relative to the receiver's clock.
  const now = Date.parse(headers.get("date") ?? "") || Date.now();
  const ms = parseRetryAfterMs(value, now) ?? 0;
  return ms > 0 ? Math.min(Math.ceil(ms), RETRY_AFTER_MS_MAX) : undefined;
}

/** Removes a receiver's secrets from its response. Error pages often echo the request's URL, headers or body. */
function redactSecrets(text: string, { url, credentials, routingKey, signingKeys }: AlertReceiver): string {
  const parameters = url.search.slice(1).split("&");
  const values = parameters.map((pair) => pair.slice(pair.indexOf("=") + 1));
  const [user = "", password = ""] = credentials?.split(/:(.*)/s) ?? [];
  const parts = [...url.pathname.split("/"), ...values, user];
  const secrets = [
    url.hostname,
    url.pathname === "/" ? "" : url.pathname,
    ...parameters,
    ...parts.filter((part) => part.length >= PART_LENGTH_MIN && !PUBLIC_WORDS.test(part)),
    password,
    Buffer.from(credentials ?? "").toString("base64"),
    routingKey ?? "",
    ...signingKeys.map((key) => key.toString("base64")),
  ];
  const spellings = secrets.filter((secret) => secret !== "").flatMap(spellingsOf);
  const pattern = spellings.toSorted((a, b) => b.length - a.length).map(regExpSource);
  return text.replace(new RegExp(pattern.join("|"), "gi"), "(secret)");
}

function regExpSource(text: string): string {
  return text.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
}

function spellingsOf(secret: string): string[] {
  const decoded = new URLSearchParams(`value=${secret.replaceAll(/[&+]/g, encodeURIComponent)}`).get("value");
  return [secret, decoded ?? secret].flatMap((text) => {
    const inJson = JSON.stringify(text).slice(1, -1);
    return [text, encodeURIComponent(text), inJson, inJson.replaceAll("/", "\\/")];
  });
}
