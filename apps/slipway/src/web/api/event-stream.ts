/** The heartbeat interval, in milliseconds. Proxies close connections that are idle for a minute. */
const HEARTBEAT_MS = 15_000;
/** A client that reads nothing for this many heartbeats is disconnected. It can reconnect with `Last-Event-ID`. */
const MISSED_MAX = 2;

export interface SseResponseEvent {
  /** The id that a client sends to resume after this event. */
  readonly id?: string;
  readonly data: unknown;
}

export interface SseResponseOptions {
  /** The id that a client sends to resume if it has not received any event. */
  readonly firstId?: string;
}

const encoder = new TextEncoder();

/**
 * Returns a server-sent event stream. The next event is pulled only after the client has read the previous one, so a slow
 * client uses no extra memory. The signal passed to `follow` aborts when the client disconnects.
 */
export function sseResponse(
  follow: (signal: AbortSignal) => AsyncGenerator<SseResponseEvent>,
  { firstId }: SseResponseOptions = {},
): Response {
  const end = new AbortController();
  const events = follow(end.signal);
  let missed = 0;
  let timer: NodeJS.Timeout | undefined;
  const finish = (): void => {
    clearInterval(timer);
    end.abort();
  };
  const body = new ReadableStream<Uint8Array>({
    start: (controller) => {
      controller.enqueue(encoder.encode(firstId === undefined ? ": begin\n\n" : `id: ${firstId}\n\n`));
      timer = setInterval(() => {
        if ((controller.desiredSize ?? 0) > 0) controller.enqueue(encoder.encode(": go on\n\n"));
        else missed += 1;
        if (missed < MISSED_MAX) return;
        finish();
        controller.error(new Error("The client is reading the event stream too slowly."));
      }, HEARTBEAT_MS).unref();
    },
    pull: async (controller) => {
      missed = 0;
      const next = await events.next();
      if (end.signal.aborted) return;
      if (next.done !== true) {
        controller.enqueue(encoder.encode(formatEvent(next.value)));
        return;
      }
      finish();
      controller.close();
    },
    cancel: finish,
  });
  const headers = {
    "Content-Type": "text/event-stream",
    "Cache-Control": "no-store",
    "X-Accel-Buffering": "no",
  };
  return new Response(body, { headers });
}

/** Formats a server-sent event. Serialized JSON contains no line breaks, so the data always fits on one line. */
function formatEvent({ id, data }: SseResponseEvent): string {
  return `${id === undefined ? "" : `id: ${id}\n`}data: ${JSON.stringify(data)}\n\n`;
}
