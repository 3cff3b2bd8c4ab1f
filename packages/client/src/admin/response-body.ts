/**
 * Node cancels an unread body when its `Response` is garbage-collected, and a cancelled stream reads as empty. This map keeps
 * each response alive for as long as its body is reachable.
 */
const owners = new WeakMap<ReadableStream, Response>();

/** Returns the body of a response as a stream that the caller can start to read at any later time. */
export function toBodyStream(response: Response): ReadableStream<Uint8Array> {
  const body = response.body ?? new Response("").body;
  if (body === null) throw new TypeError("This runtime does not support streams");
  owners.set(body, response);
  return body;
}
