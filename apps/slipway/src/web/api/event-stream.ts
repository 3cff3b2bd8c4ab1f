/** Time between two signs of life, ms. Proxies cut connections that say nothing for a minute. */
const HEARTBEAT_MS = 15_000;
/** A reader who has taken nothing for so many signs of life has gone, or cannot keep up. It can come back with `Last-Event-ID`. */
const MISSED_MAX = 2;

export interface StreamedEvent {
  /** What the client names to go on from here. */
  readonly id?: string;
  readonly kind?: string;
  readonly data: unknown;
}

export interface StreamOptions {
  /** What a client names to go on that has not seen any event. */
  readonly firstId?: string;
  readonly heartbeatMs?: number;
}

const encoder = new TextEncoder();

/**
 * Server-sent events. The next one is only asked for when the client has taken the one before, so a slow reader costs no memory.
 * `follow` ends when its signal aborts: the client has gone.
 */
export function eventStream(
  follow: (signal: AbortSignal) => AsyncGenerator<StreamedEvent>,
  { firstId, heartbeatMs = HEARTBEAT_MS }: StreamOptions = {},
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
        controller.error(new Error("The reader of an event stream did not keep up."));
      }, heartbeatMs).unref();
    },
    pull: async (controller) => {
      missed = 0;
      const next = await events.next();
      if (end.signal.aborted) return;
      if (next.done !== true) {
        controller.enqueue(encoder.encode(textOf(next.value)));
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

/** JSON has no line ends, so the data is always one line. */
function textOf({ id, kind, data }: StreamedEvent): string {
  const head = `${id === undefined ? "" : `id: ${id}\n`}${kind === undefined ? "" : `event: ${kind}\n`}`;
  return `${head}data: ${JSON.stringify(data)}\n\n`;
}
