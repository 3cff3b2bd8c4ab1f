/** Asks deployments to verify requests. `verification.ts` in the protocol package describes the exchange. */

import type { Tables } from "@holdfast/engine";
import {
  encodeMessage,
  endsAttempt,
  HoldfastError,
  MessageType,
  RECEIVED_AT_HEADER,
  VERIFY_SUFFIX,
  verificationIn,
  type Header,
  type StartMessage,
  type Verification,
} from "@holdfast/protocol";

import { systemClock } from "../base/clock.ts";
import type { InvocationAddress } from "../partition/invocation-ids.ts";
import type { NoWire, SessionListener, Wire } from "./wire.ts";

export type UnverifiedRequest = {
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly headers: readonly Header[];
  readonly body: Uint8Array;
};

type Host = {
  readonly tables: Tables;
  now(): number;
  invocationIdFor(target: InvocationAddress): string;
};

type Occasion = { readonly invocationId: string; readonly deployment: string; readonly receivedAt: number };

const TIMEOUT_MS = 10_000;
/** Anyone can cause a verification, so these limits bound the memory and the sessions that forged requests can occupy. */
const VERIFICATIONS_IN_FLIGHT_MAX = 1_000;
const BYTES_IN_FLIGHT_MAX = 64 * 1024 * 1024;

const NOT_TRACED = { version: 0, trace: () => ({}) };
const UNREACHABLE = "the handler's deployment is unreachable or busy";

export class Verifications {
  readonly #host: Host;
  readonly #wireFor: (deployment: string) => Wire | NoWire;
  #count = 0;
  #bytes = 0;

  constructor(host: Host, wireFor: (deployment: string) => Wire | NoWire) {
    this.#host = host;
    this.#wireFor = wireFor;
  }

  /**
   * Runs the handler's verifier in the newest deployment of its service. Records nothing. Rejects with `overloaded` or
   * `verification-unavailable`, whose messages are safe to send to an unauthenticated caller.
   */
  async run(request: UnverifiedRequest): Promise<Verification> {
    const host = this.#host;
    const deployment = host.tables.service(request.service)?.deployment ?? "";
    const wire = this.#wireFor(deployment);
    if ("isGone" in wire) throw unavailable(UNREACHABLE);
    if (this.#count >= VERIFICATIONS_IN_FLIGHT_MAX || this.#bytes >= BYTES_IN_FLIGHT_MAX)
      throw new HoldfastError("overloaded", { reason: "too many requests are waiting for verification" });
    const invocationId = host.invocationIdFor({ ...request, isRun: false });
    const occasion = { invocationId, deployment, receivedAt: host.now() };
    const { length } = request.body;
    this.#count += 1;
    this.#bytes += length;
    try {
      return await ask(wire, request, occasion);
    } finally {
      this.#count -= 1;
      this.#bytes -= length;
    }
  }
}

function ask(wire: Wire, request: UnverifiedRequest, occasion: Occasion): Promise<Verification> {
  const { receivedAt: at, deployment } = occasion;
  const headers: Header[] = [...request.headers, [RECEIVED_AT_HEADER, String(at)]];
  const body = encodeMessage({ type: MessageType.Input, headers, value: request.body });
  const journal = [{ type: MessageType.Input, body, at, attempt: 0, deployment, cause: "" }];
  return new Promise((resolve, reject) => {
    const listener: SessionListener = {
      onMessage: (message) => {
        stopTimer();
        if (!endsAttempt(message)) session.abort("the response is not a verification");
        const verification = verificationIn(message);
        if (verification === undefined) reject(unavailable("the handler's verifier failed"));
        else resolve(verification);
      },
      onLost: () => {
        stopTimer();
        reject(unavailable(UNREACHABLE));
      },
    };
    const session = wire.open(startOf(request, occasion), journal, listener, NOT_TRACED);
    // Use real time, because a verifier does not wait for the virtual clock of a test engine.
    const stopTimer = systemClock.after(TIMEOUT_MS, () => {
      session.abort("the verification timed out");
      reject(unavailable(`the handler's verifier did not respond within ${TIMEOUT_MS / 1_000} s`));
    });
  });
}

function startOf(
  { service, handler, key }: UnverifiedRequest,
  { invocationId, deployment }: Occasion,
): StartMessage {
  return {
    type: MessageType.Start,
    isTrial: true,
    invocationId,
    deployment,
    service,
    handler: handler + VERIFY_SUFFIX,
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

function unavailable(reason: string): HoldfastError {
  return new HoldfastError("verification-unavailable", { reason });
}
