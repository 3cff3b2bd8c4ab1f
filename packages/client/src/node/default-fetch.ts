/**
 * Implements the subset of `fetch` that the client needs, on top of node:http. Redirects are returned like any other
 * response. Node's global `fetch` is unsuitable for two reasons. It times out after five minutes without a response, whereas
 * a call must wait indefinitely for its outcome. Its idle connections also keep the process alive.
 */
import { request as requestHttp, type IncomingMessage } from "node:http";
import { request as requestHttps } from "node:https";
import { Readable } from "node:stream";

/** Responses of these types are streamed line by line for as long as the connection lasts. */
const LINES_TYPE = /^(?:application\/x-ndjson|text\/event-stream)\b/;
/** Larger bodies, such as backups, are streamed instead of buffered. */
const KEPT_BYTES_MAX = 64 * 1024 * 1024;

export const defaultFetch: typeof fetch = async (input, init = {}) => {
  try {
    return await exchange(input, init);
  } catch (error) {
    if (init.signal?.aborted === true) throw init.signal.reason;
    throw error instanceof Error ? readable(error) : error;
  }
};

export const canClientProbeServer = true;

async function exchange(input: string | URL | Request, init: RequestInit): Promise<Response> {
  const url = new URL(input instanceof Request ? input.url : input);
  const send = url.protocol === "https:" ? requestHttps : requestHttp;
  const { method = "GET", headers, body, signal } = init;
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = send(url, {
      method,
      headers: Object.fromEntries(new Headers(headers)),
      ...(signal === null || signal === undefined ? {} : { signal }),
    });
    request.on("error", reject);
    request.on("response", resolve);
    request.end(body);
  });
  const { statusCode: status = 0, rawHeaders } = message;
  const { "content-length": length, "content-type": type } = message.headers;
  if (Number(length) > KEPT_BYTES_MAX || LINES_TYPE.test(type ?? ""))
    return new Response(Readable.toWeb(message) as ReadableStream, { status, headers: pairs(rawHeaders) });
  const chunks: Uint8Array[] = [];
  for await (const chunk of message) chunks.push(chunk as Uint8Array);
  return new Response(mayHaveBody(status) ? Buffer.concat(chunks) : null, {
    status,
    headers: pairs(rawHeaders),
  });
}

function mayHaveBody(status: number): boolean {
  return status !== 204 && status !== 205 && status !== 304;
}

function pairs(flat: readonly string[]): Array<[string, string]> {
  const result: Array<[string, string]> = [];
  for (let at = 0; at + 1 < flat.length; at += 2) result.push([flat[at] ?? "", flat[at + 1] ?? ""]);
  return result;
}

/**
 * Adds a message to an AggregateError. Node throws one without a message if it cannot connect to either address of
 * "localhost".
 */
function readable(error: Error): Error {
  if (!(error instanceof AggregateError)) return error;
  const reasons = (error.errors as readonly Error[]).map(({ message }) => message);
  return new Error(reasons.join(", "), { cause: error });
}
