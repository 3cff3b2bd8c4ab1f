/** Asks deployments to verify requests. `webhook-verification.ts` in the protocol package describes the exchange. */

import type { Tables } from "@holdfast/engine";
import {
  encodeMessage,
  isFinalAttemptMessage,
  HoldfastError,
  MessageType,
  isWebhookVerdictMessage,
  WEBHOOK_RECEIVED_AT_HEADER,
  SECOND,
  WEBHOOK_URL_HEADER,
  WEBHOOK_VERIFY_SUFFIX,
  parseWebhookVerdict,
  type HeaderPair,
  type StartMessage,
  type Verification,
} from "@holdfast/protocol";

import { systemClock, WebhookRejections } from "../../base/index.ts";
import type { InvocationIdInputs } from "../processor/invocation-ids.ts";
import { isPermanentLoss } from "./lost-attempts.ts";
import { UNTRACED, type TransportDown, type SessionListener, type DeploymentLink } from "./transport.ts";

export type UnverifiedWebhook = {
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  /** The path and query. */
  readonly url: string;
  readonly headers: readonly HeaderPair[];
  readonly body: Uint8Array;
  /** The engine's time when the request arrived, in epoch milliseconds. */
  readonly receivedAt: number;
};

/** Both durations are in ms of real time, because a verifier does not wait for the virtual clock of a test engine. */
export type WebhookVerifyLimits = {
  /** How long the server keeps looking for a replica. */
  readonly waitMs: number;
  /** The limit on the whole verification, including that wait. */
  readonly timeoutMs: number;
};

/** The detail `failure` of the error `verification-unavailable`. */
export type WebhookVerifierFailure = "unreachable" | "unprocessable" | "verifier-failed" | "timeout";

type Host = {
  readonly tables: Tables;
  invocationIdFor(target: InvocationIdInputs): string;
};

type VerificationTarget = { readonly invocationId: string; readonly deployment: string };

/** GitHub waits ten seconds for a response. */
export const WEBHOOK_VERIFY_WAIT_MS: number = 8 * SECOND;
export const WEBHOOK_VERIFY_TIMEOUT_MS: number = 10 * SECOND;
/** The delay between two attempts doubles within these bounds. */
const [RETRY_MS_MIN, RETRY_MS_MAX] = [25, 400];
/** Anyone can cause a verification, so these limits bound the memory and the sessions that forged requests can occupy. */
const VERIFICATIONS_IN_FLIGHT_MAX = 1_000;
const BYTES_IN_FLIGHT_MAX = 64 * 1024 * 1024;

const REASONS: Readonly<Record<WebhookVerifierFailure, string>> = {
  unreachable: "the handler's deployment is unreachable or busy",
  unprocessable: "the handler's endpoint cannot process the request, which may be too large",
  "verifier-failed": "the handler's verifier failed",
  timeout: "the handler's verifier did not respond in time",
};

export class WebhookVerifications {
  readonly rejections: WebhookRejections = new WebhookRejections();
  readonly #host: Host;
  readonly #transportFor: (deployment: string) => DeploymentLink | TransportDown;
  #count = 0;
  #bytes = 0;
  #isClosed = false;

  constructor(host: Host, transportFor: (deployment: string) => DeploymentLink | TransportDown) {
    this.#host = host;
    this.#transportFor = transportFor;
  }

  /**
   * Runs the handler's verifier in the newest deployment of its service. Records nothing. Rejects with `overloaded` or
   * `verification-unavailable`, whose messages are safe to send to an unauthenticated caller.
   */
  async run(request: UnverifiedWebhook, limits: WebhookVerifyLimits): Promise<Verification> {
    if (this.#count >= VERIFICATIONS_IN_FLIGHT_MAX || this.#bytes >= BYTES_IN_FLIGHT_MAX)
      throw new HoldfastError("overloaded", { reason: "too many requests are waiting for verification" });
    const { length } = request.body;
    this.#count += 1;
    this.#bytes += length;
    try {
      return await this.#runWithRetries(request, limits);
    } finally {
      this.#count -= 1;
      this.#bytes -= length;
    }
  }

  /** Ends the retries. The transports end the attempts that are in flight. */
  close(): void {
    this.#isClosed = true;
  }

  async #runWithRetries(
    request: UnverifiedWebhook,
    { waitMs, timeoutMs }: WebhookVerifyLimits,
  ): Promise<Verification> {
    const startedAt = systemClock.elapsed();
    const left = (ms: number): number => startedAt + ms - systemClock.elapsed();
    for (let delayMs = RETRY_MS_MIN; !this.#isClosed; delayMs = Math.min(2 * delayMs, RETRY_MS_MAX)) {
      // Look up the deployment for each attempt, because a release may have replaced it.
      const deployment = this.#host.tables.service(request.service)?.deployment ?? "";
      const transport = this.#transportFor(deployment);
      const invocationId = this.#host.invocationIdFor({ ...request, isRun: false });
      const result =
        "isGone" in transport
          ? "unreachable"
          : await requestVerification(transport, request, { invocationId, deployment }, left(timeoutMs));
      if (typeof result !== "string") return result;
      if (result !== "unreachable" || left(waitMs) <= 0) throw unavailable(result);
      await new Promise<void>((resolve) => void systemClock.after(Math.min(delayMs, left(waitMs)), resolve));
    }
    throw unavailable("unreachable");
  }
}

function requestVerification(
  transport: DeploymentLink,
  request: UnverifiedWebhook,
  target: VerificationTarget,
  timeoutMs: number,
): Promise<Verification | WebhookVerifierFailure> {
  const { receivedAt: at, url } = request;
  const headers: HeaderPair[] = [
    ...request.headers,
    [WEBHOOK_RECEIVED_AT_HEADER, String(at)],
    [WEBHOOK_URL_HEADER, url],
  ];
  const body = encodeMessage({ type: MessageType.Input, headers, value: request.body });
  const journal = [
    { type: MessageType.Input, body, at, attempt: 0, deployment: target.deployment, cause: "" },
  ];
  return new Promise((resolve) => {
    const listener: SessionListener = {
      onMessage: (message) => {
        stopTimer();
        if (!isFinalAttemptMessage(message)) session.abort("the response is not a verification");
        // Any other response comes from a replica that did not run the verifier, for example because it is shutting down.
        resolve(
          isWebhookVerdictMessage(message)
            ? (parseWebhookVerdict(message) ?? "verifier-failed")
            : "unreachable",
        );
      },
      onLost: (code, _reason, _reached, next) => {
        stopTimer();
        resolve(isPermanentLoss(code, next) ? "unprocessable" : "unreachable");
      },
    };
    const session = transport.open(startMessage(request, target), journal, listener, UNTRACED);
    const stopTimer = systemClock.after(timeoutMs, () => {
      session.abort("the verification timed out");
      resolve("timeout");
    });
  });
}

function startMessage(
  { service, handler, key }: UnverifiedWebhook,
  { invocationId, deployment }: VerificationTarget,
): StartMessage {
  return {
    type: MessageType.Start,
    isTrial: true,
    invocationId,
    deployment,
    service,
    handler: handler + WEBHOOK_VERIFY_SUFFIX,
    key,
    knownEntries: 1,
    attempt: 1,
    state: [],
    partialState: false,
    retryCount: 0,
    sinceLastEntryMs: 0,
    randomSeed: 0n,
    stepFailures: [],
    recordedOn: "",
  };
}

function unavailable(failure: WebhookVerifierFailure): HoldfastError {
  return new HoldfastError("verification-unavailable", { reason: REASONS[failure], failure });
}
