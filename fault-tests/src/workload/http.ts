/**
 * Sends plain HTTP requests, as a caller in any language would. The tests compare raw responses, not values decoded by a
 * client library.
 */

export type HttpResponse = { readonly status: number; readonly text: string };

export type RequestOptions = {
  readonly body?: unknown;
  readonly idempotencyKey?: string;
  readonly signal?: AbortSignal;
};

export async function get(url: string, signal?: AbortSignal): Promise<HttpResponse> {
  return readResponse(await fetch(url, signal === undefined ? {} : { signal }));
}

export async function post(url: string, options: RequestOptions = {}): Promise<HttpResponse> {
  const { body, idempotencyKey, signal } = options;
  const response = await fetch(url, {
    method: "POST",
    headers: {
      ...(body === undefined ? {} : { "content-type": "application/json" }),
      ...(idempotencyKey === undefined ? {} : { "idempotency-key": idempotencyKey }),
    },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
  });
  return readResponse(response);
}

async function readResponse(response: Response): Promise<HttpResponse> {
  return { status: response.status, text: await response.text() };
}

/** Runs `work` for each item, with at most `width` running concurrently. Rejects with the first failure. */
export async function inParallel<Item>(
  items: Iterable<Item>,
  width: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const queue = [...items].reverse();
  const worker = async (): Promise<void> => {
    for (let item = queue.pop(); item !== undefined; item = queue.pop()) await work(item);
  };
  await Promise.all(Array.from({ length: Math.min(width, queue.length) }, worker));
}
