/**
 * Adds timeouts and retry limits to the requests of `acme-client`. By default, that library waits forever for a response and
 * can sleep for days during an order.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";

import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";
import type Acme from "acme-client";

import { errorSummary } from "../../model/error-messages.ts";
import { ACME_DNS_HINT } from "./certificate-state.ts";
import { OrderError } from "./order-failures.ts";

const RESPONSE_BYTES_MAX = 131_072;
/** The maximum number of attempts per step of an order. */
const ATTEMPTS_MAX = 4;
/** The maximum number of responses per attempt. The library loops forever if an account is returned without its URL. */
const RESPONSES_MAX = 20;
/**
 * The longest Retry-After delay that a step waits for. If the authority rejects a step and requests a longer delay, the
 * order fails.
 */
const PAUSE_MS_MAX = 10_000;

const SERVER_HINT = "If the problem persists, check --acme-server and the network connection to it.";
const LATER_HINT = "Slipway retries after the delay that the authority requested.";
const TRUST_HINT = "Set NODE_EXTRA_CA_CERTS to a file that contains the authority's root certificate.";
const BINDING_HINT =
  "If the authority issued a key for your account, check --acme-eab-id and --acme-eab-key-file.";
const NAME_HINT =
  "Use another authority with --acme-server, or provide a certificate with --certificates DIR.";

export interface AcmeTimeouts {
  /** The timeout for the complete response to one request. */
  readonly responseMs: number;
  /** The timeout for a whole order. */
  readonly orderMs: number;
  /** The initial delay before the next request to the authority, unless it requests a longer one. */
  readonly pauseMs: number;
}

/** Associates each request with its order, because the library has one HTTP client for the whole process. */
const current = new AsyncLocalStorage<AcmeRequests>();

/** Sends the ACME requests of one certificate order, with timeouts and retries. */
export class AcmeRequests {
  static #library: Promise<typeof Acme> | undefined;
  readonly #timeouts: AcmeTimeouts;
  readonly #signal: AbortSignal;
  readonly #endsAt: number;
  /** The Retry-After delay of the last response. */
  #afterMs: number | undefined;
  /** The number of responses in the current attempt. */
  #responses = 0;

  constructor(timeouts: AcmeTimeouts, signal: AbortSignal) {
    this.#timeouts = timeouts;
    this.#signal = signal;
    this.#endsAt = performance.now() + timeouts.orderMs;
  }

  /** Loads the library on first use. */
  static library(): Promise<typeof Acme> {
    return (this.#library ??= import("acme-client").then(({ default: acme }) => {
      const { request, response } = acme.axios.interceptors;
      request.clear();
      response.clear();
      request.use((config) => {
        const requests = current.getStore();
        if (requests === undefined) return config;
        const signal = AbortSignal.any([
          requests.#signal,
          AbortSignal.timeout(requests.#timeouts.responseMs),
        ]);
        return Object.assign(config, { signal, maxContentLength: RESPONSE_BYTES_MAX });
      });
      response.use(
        (response) => {
          const requests = current.getStore();
          if (requests !== undefined) requests.#check(response);
          return response;
        },
        (error: unknown) => Promise.reject(noResponseError(error)),
      );
      return acme;
    }));
  }

  /** Runs a library call, retrying after errors that may clear within seconds. */
  async step<Result>(call: () => Promise<Result>): Promise<Result> {
    for (let attempts = 1; ; attempts++) {
      this.#responses = 0;
      try {
        return await current.run(this, call);
      } catch (error) {
        if (!(error instanceof OrderError)) throw invalidAcmeResponseError(errorSummary(error));
        const { kind, afterMs = 0, isAborted = false } = error.trouble;
        const isPassing = kind !== "refused" && !isAborted && afterMs <= PAUSE_MS_MAX;
        if (!isPassing || attempts === ATTEMPTS_MAX) throw error;
        await sleep(Math.max(afterMs, attempts * this.#timeouts.pauseMs), undefined, {
          signal: this.#signal,
        });
      }
    }
  }

  /** Waits before polling the authority for the `count`th time. `work` describes the awaited task for the timeout message. */
  async pause(count: number, work: string): Promise<void> {
    const afterMs = this.#afterMs;
    const ms = Math.max(afterMs ?? 0, Math.min(count, 10) * this.#timeouts.pauseMs);
    if (performance.now() + ms <= this.#endsAt) return sleep(ms, undefined, { signal: this.#signal });
    const hint = "If the problem persists, contact the authority's operator.";
    throw new OrderError(`The certificate authority took too long to ${work}.`, {
      kind: "refused",
      hint,
      afterMs,
    });
  }

  #check({ status, headers, data }: AcmeResponse): void {
    if (++this.#responses > RESPONSES_MAX) throw invalidAcmeResponseError("too many redirects or retries");
    const afterMs = (this.#afterMs = retryAfterMs(headers["retry-after"], headers["date"]));
    const { type, detail } = parseProblem(data);
    // The library retries these requests itself.
    if (status < 300 || (status === 400 && type === "badNonce")) return;
    const message = detail ?? `HTTP status ${status}`;
    if (status === 429 || type === "rateLimited") {
      const hint = afterMs === undefined ? "The authority did not specify when to retry." : LATER_HINT;
      const kind = afterMs === undefined ? "refused" : "later";
      throw new OrderError(`The certificate authority's rate limit was reached: ${message}`, {
        kind,
        hint,
        afterMs,
      });
    }
    if (status < 500 && type !== undefined) throw acmeProblemError(data, afterMs);
    const [kind, hint] =
      afterMs === undefined ? (["outage", SERVER_HINT] as const) : (["later", LATER_HINT] as const);
    throw new OrderError(`The certificate authority is unavailable: ${message}`, { kind, hint, afterMs });
  }
}

interface AcmeResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly data: unknown;
}

/** Creates the error for a problem document (RFC 8555, 6.7), or for whatever the authority sent instead. */
export function acmeProblemError(problem: unknown, afterMs?: number): OrderError {
  const { type = "", detail = type || "no reason given" } = parseProblem(problem);
  let hint = ACME_DNS_HINT;
  if (/external ?account|\bEAB\b|\bH?MAC\b/i.test(`${type} ${detail}`)) hint = BINDING_HINT;
  else if (/^(rejectedIdentifier|unsupportedIdentifier|caa)$/.test(type)) hint = NAME_HINT;
  return new OrderError(`The certificate authority rejected the request: ${detail}`, {
    kind: "refused",
    hint,
    afterMs,
  });
}

/** Replaces the DNS hint in an account creation error, because creating an account does not involve any host name. */
export function withAcmeAccountHint(error: unknown): unknown {
  if (!(error instanceof OrderError) || error.trouble.hint !== ACME_DNS_HINT) return error;
  return new OrderError(error.message, { ...error.trouble, hint: `Check --acme-email. ${BINDING_HINT}` });
}

export function invalidAcmeResponseError(detail: string): OrderError {
  const message = `The certificate authority sent an invalid ACME response: ${oneLine(detail)}`;
  return new OrderError(message, { kind: "outage", hint: SERVER_HINT });
}

function noResponseError(error: unknown): OrderError {
  // Ignore `cause`. In the HTTP client's errors, it only repeats the message.
  const { code = "", message: reported = "" } = error as Partial<NodeJS.ErrnoException>;
  if (code === "ERR_CANCELED") {
    const problem = { kind: "outage", hint: SERVER_HINT, isAborted: true } as const;
    return new OrderError("The certificate authority did not respond.", problem);
  }
  if (code === "ERR_BAD_RESPONSE") return invalidAcmeResponseError("it is truncated or too long");
  const hint = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)/.test(code) ? TRUST_HINT : SERVER_HINT;
  const message = `The certificate authority is unreachable: ${oneLine(reported) || code}`;
  return new OrderError(message, { kind: "outage", hint });
}

function parseProblem(data: unknown): {
  readonly type: string | undefined;
  readonly detail: string | undefined;
} {
  const { type, detail } = (data ?? {}) as { readonly type?: unknown; readonly detail?: unknown };
  return {
    type: typeof type === "string" ? oneLine(type.replace(/^.*:/, "")) : undefined,
    detail: typeof detail === "string" ? oneLine(detail) : undefined,
  };
}

function oneLine(text: string): string {
  return text.replaceAll(/[\s\p{C}]+/gu, " ").trim();
}

/**
 * Parses Retry-After, which is a number of seconds or a date. A date is relative to the authority's clock, which may differ
 * from the local one.
 */
function retryAfterMs(header: unknown, date: unknown): number | undefined {
  if (typeof header !== "string") return undefined;
  const ms = parseRetryAfterMs(header, Date.parse(String(date)) || Date.now());
  return ms === undefined ? undefined : Math.max(0, ms);
}
