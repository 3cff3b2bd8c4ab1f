/** Receives the body of a request, up to a limit. */

import type { IncomingMessage } from "node:http";
import { setImmediate } from "node:timers";

import { HoldfastError } from "@holdfast/protocol";
import { COPY_BYTES_PER_TICK, concatWithoutBlocking } from "@holdfast/storage";

import { ownsBuffer, toChunkedBody, type ChunkedBody } from "./chunked-body.ts";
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
/** Node would read 2 MiB of one body per event loop tick, and each step of other calls would wait for that. */
const READ_BYTES_PER_TICK = 256 * 1024;

/**
 * Reads the body, and calls either `done` or `failed` once, possibly synchronously. Calls neither if the client disconnects
 * first. The body may share its buffer with other requests. If `doneChunked` is set, it may be called in place of `done` for a
 * large body.
 */
export function readBody(
  req: HttpRequest,
  limit: BodyLimit,
  done: (body: Uint8Array) => void,
  failed: (error: HoldfastError) => void,
  doneChunked?: (body: ChunkedBody) => void,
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
  else collect(req, limit, done, failed, doneChunked);
}

function collect(
  req: IncomingMessage,
  limit: BodyLimit,
  done: (body: Uint8Array) => void,
  failed: (error: HoldfastError) => void,
  doneChunked: ((body: ChunkedBody) => void) | undefined,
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
      if (size % READ_BYTES_PER_TICK < chunk.length) pauseForOneTick(req);
    }
  });
  const joinLarge = async (chunks: readonly Uint8Array[], reserved: number): Promise<void> => {
    const body = await concatWithoutBlocking(chunks);
    // Free the memory now, because large unused buffers cause full garbage collections.
    for (const chunk of chunks) if (ownsBuffer(chunk)) chunk.buffer.transfer(0);
    limit.budget.release(reserved);
    done(body);
  };
  req.on("end", () => {
    if (isRejected) return;
    if (rest !== undefined && size > COPY_BYTES_PER_TICK) {
      const chunked = doneChunked && toChunkedBody(rest, size);
      if (chunked !== undefined) {
        release();
        doneChunked?.(chunked);
        return;
      }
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

function pauseForOneTick(req: IncomingMessage): void {
  req.pause();
  setImmediate(() => req.resume());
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
