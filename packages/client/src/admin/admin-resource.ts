import type { Page } from "@holdfast/protocol";

import type { ClientTransport } from "../transport.ts";

/** The base class of the admin client's groups of routes. */
export abstract class AdminResource {
  protected readonly transport: ClientTransport;

  constructor(transport: ClientTransport) {
    this.transport = transport;
  }
}

/** A list in an API response, which is either a plain array or a page. */
type ListResponse<Item> = readonly Item[] | Page<Item>;

export function unwrapListResponse<Item>(list: ListResponse<Item>): readonly Item[] {
  return "items" in list ? list.items : list;
}

/** Yields the items of every page. */
export async function* eachPagedItem<Item>(
  read: (cursor: string | undefined) => Promise<Page<Item>>,
): AsyncGenerator<Item, void, undefined> {
  let cursor: string | undefined;
  do {
    const page = await read(cursor);
    yield* page.items;
    cursor = page.nextCursor;
  } while (cursor !== undefined);
}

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
