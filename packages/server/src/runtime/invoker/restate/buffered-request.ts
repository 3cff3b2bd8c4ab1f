/** Sends a single request outside of a session and collects the whole response. */

import type { IncomingHttpHeaders } from "node:http";

import type { Clock } from "../../../base/index.ts";
import { INCOMPLETE_RESPONSE_CODE } from "../discovery-errors.ts";
import type { EndpointStream, HttpExchangeHead, HttpTransport } from "./http-exchange.ts";

export type BufferedEndpointResponse = {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
};

/** Matches error codes from the operating system, Node or OpenSSL. */
const CODE = /^[A-Z][A-Z0-9]*(_[A-Z0-9]+)*$/;

/** The error for a missing or incomplete response. The message contains the reason. */
export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
  readonly isTooLarge: boolean;
  /** The connection's error code, or "" if there is none. */
  readonly code: string;

  constructor(reason: string, { isTooLarge = false, code = "" } = {}) {
    super(reason);
    this.isTooLarge = isTooLarge;
    this.code = code;
  }
}

export type BufferedRequestOptions = {
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly bytesMax: number;
};

/** Rejects with a `NoAnswer` if there is no complete response. The caller validates the response. */
export function requestBuffered(
  transport: HttpTransport,
  request: HttpExchangeHead,
  body: Uint8Array | undefined,
  { clock, timeoutMs, bytesMax }: BufferedRequestOptions,
): Promise<BufferedEndpointResponse> {
  return new Promise((resolve, reject) => {
    let head: Omit<BufferedEndpointResponse, "body"> = { status: 0, headers: {} };
    let hasSent = false;
    let size = 0;
    const chunks: Uint8Array[] = [];
    const giveUp = (reason: NoAnswer): void => {
      stopWaiting();
      exchange.cancel();
      reject(reason);
    };
    const exchange: EndpointStream = transport.open(request, {
      onWritable: () => {
        if (hasSent) return;
        hasSent = true;
        if (body !== undefined && body.length > 0) exchange.write(body);
        exchange.end();
      },
      onHead: (status, headers) => {
        head = { status, headers };
      },
      onData: (chunk) => {
        size += chunk.length;
        chunks.push(chunk);
        if (size > bytesMax)
          giveUp(new NoAnswer(`the response is larger than ${bytesMax} bytes`, { isTooLarge: true }));
      },
      onEnd: () => {
        stopWaiting();
        resolve({ ...head, body: Buffer.concat(chunks) });
      },
      onBroken: (reason, isReached) => {
        stopWaiting();
        reject(new NoAnswer(reason, { code: isReached ? INCOMPLETE_RESPONSE_CODE : codeOf(reason) }));
      },
    });
    const stopWaiting = clock.after(timeoutMs, () =>
      giveUp(new NoAnswer(`no response within ${timeoutMs} ms`)),
    );
  });
}

/** Returns `reason` if it is a bare error code, and "" otherwise. Used when the endpoint was not reached. */
function codeOf(reason: string): string {
  return CODE.test(reason) ? reason : "";
}
