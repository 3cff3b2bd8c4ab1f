/** Receives the body of a request, up to a limit. */

import type { IncomingMessage } from "node:http";

import { HoldfastError } from "@holdfast/protocol";
import { COPY_BYTES_PER_TICK, concatWithoutBlocking } from "@holdfast/storage";

import type { HttpRequest } from "./http-messages.ts";
import { chunkMemoryBytes, type ReceiveBudget } from "./receive-budget.ts";

export type BodyLimit = {
  readonly bytesMax: number;
  /** Name of the setting, for the error. */
  readonly name: string;
  readonly budget: ReceiveBudget;
};

const EMPTY = new Uint8Array(0);
/** How long the client may keep sending a rejected body, in ms. This gives it time to read the response. */
const LINGER_MS = 2_000;

/**
 * Reads the body, and calls either `done` or `failed` once, possibly synchronously. Calls neither if the client disconnects
 * first. The body may share its buffer with other requests.
 */
export function readBody(
  req: HttpRequest,
  limit: BodyLimit,
  done: (body: Uint8Array) => void,
  failed: (error: HoldfastError) => void,
): void {
  const { headers } = req;
  const length = headers["content-length"];
  if (headers["transfer-encoding"] === undefined && (length === undefined || length === "0")) {
    done(EMPTY);
    return;
  }
  const encoding = headers["content-encoding"];
  const isTooLarge = length !== undefined && Number(length) > limit.bytesMax;
  if (isTooLarge || (encoding !== undefined && encoding !== "identity")) {
    failed(isTooLarge ? bodyTooLarge(limit) : encodingUnsupported(encoding ?? ""));
    discardRest(req);
  } else if ("body" in req) done(req.body);
  else collect(req, limit, done, failed);
}

function collect(
  req: IncomingMessage,
  limit: BodyLimit,
  done: (body: Uint8Array) => void,
  failed: (error: HoldfastError) => void,
): void {
  let first: Uint8Array | undefined;
  let rest: Uint8Array[] | undefined;
  let size = 0;
  /** The amount of the budget that the chunks use. */
  let reservedBytes = 0;
  let isRejected = false;
  const release = (error?: HoldfastError): void => {
    limit.budget.release(reservedBytes);
    reservedBytes = 0;
    first = undefined;
    rest = undefined;
    if (error === undefined) return;
    isRejected = true;
    failed(error);
    discardRest(req);
  };
  req.on("data", (chunk: Uint8Array) => {
    if (isRejected) return;
    const bytes = chunkMemoryBytes(chunk);
    if (size + chunk.length > limit.bytesMax) release(bodyTooLarge(limit));
    else if (!limit.budget.take(bytes)) release(limit.budget.refusal());
    else {
      size += chunk.length;
      reservedBytes += bytes;
      if (first === undefined) first = chunk;
      else (rest ??= [first]).push(chunk);
    }
  });
  const joinLarge = async (chunks: readonly Uint8Array[], reserved: number): Promise<void> => {
    const body = await concatWithoutBlocking(chunks);
    for (const chunk of chunks) free(chunk);
    limit.budget.release(reserved);
    done(body);
  };
  req.on("end", () => {
    if (isRejected) return;
    if (rest !== undefined && size > COPY_BYTES_PER_TICK) {
      // The chunks count against the budget until they have been copied, even if the request closes first.
      void joinLarge(rest, reservedBytes);
      reservedBytes = 0;
      release();
      return;
    }
    const body = rest === undefined ? (first ?? EMPTY) : Buffer.concat(rest, size);
    release();
    done(body);
  });
  // Release the budget if the client disconnects early. After "end", there is nothing left to release.
  req.on("close", () => release());
}

/**
 * Frees a large body that `readBody` has collected. The body is empty afterwards, so nothing may refer to any part of it.
 * `req.body` is never freed, because a forwarded request may be sent again.
 */
export function freeRequestBody(req: HttpRequest, body: Uint8Array): void {
  if (body.length > COPY_BYTES_PER_TICK && !("body" in req)) free(body);
}

/** Frees the memory now, unless other arrays may share it. Large unused buffers cause full garbage collections. */
function free({ buffer, length }: Uint8Array): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) buffer.transfer(0);
}

/** Discards the rest of the body for a short time. If the client is still sending after that, closes the connection. */
function discardRest(req: HttpRequest): void {
  if ("body" in req) return; // The whole body has arrived.
  req.resume();
  const timer = setTimeout(() => {
    if (!req.complete) req.destroy();
  }, LINGER_MS);
  timer.unref();
  req.once("close", () => {
    clearTimeout(timer);
  });
}

function bodyTooLarge(limit: BodyLimit): HoldfastError {
  return new HoldfastError("body-too-large", { limit: limit.bytesMax, name: limit.name });
}

function encodingUnsupported(encoding: string): HoldfastError {
  return new HoldfastError(
    "media-type-unsupported",
    { contentEncoding: encoding },
    {
      message: `The content encoding "${encoding}" is not supported`,
      hint: "Send the body without compression.",
    },
  );
}
