/** Reads server-sent events with plain `fetch`. The browser's `EventSource` is not used, because it cannot send a token. */

import { abortableDelay } from "../../operations/follow-deployment.ts";

const WAIT_MS = 500;
const WAIT_MS_MAX = 5_000;
/**
 * The server sends a heartbeat every 15 seconds. After this much silence, the connection counts as lost even if it is still
 * open.
 */
const IDLE_MS_MAX = 40_000;

export interface FollowSseOptions {
  readonly signal?: AbortSignal;
  /** The ID of the event after which the stream starts. */
  readonly lastEventId?: string | undefined;
  /** Called with the ID of an event before its data is yielded. */
  readonly onEventId?: (id: string) => void;
  /** How long to keep reconnecting before throwing the error, in milliseconds. Unlimited by default. */
  readonly patienceMs?: number;
  /** Called with true when the server responds, and with false when the connection is lost. `error` is the cause, if known. */
  readonly onConnection?: (isThere: boolean, error?: unknown) => void;
}

/** Opens the stream. On a reconnect, `headers` contains "Last-Event-ID". */
export type SseStreamOpener = (
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
) => Promise<Response>;

/**
 * Yields the data of each event. If the connection is lost, reconnects and resumes after the last event. Ends when the
 * server sends an "end" event or the signal aborts.
 */
export async function* followSseStream(
  open: SseStreamOpener,
  {
    signal = new AbortController().signal,
    lastEventId,
    onEventId,
    patienceMs = Number.POSITIVE_INFINITY,
    onConnection = () => undefined,
  }: FollowSseOptions = {},
): AsyncGenerator<string> {
  let lastId = lastEventId;
  let lostAt: number | undefined;
  for (let waitMs = WAIT_MS; !signal.aborted; waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
    const idle = new AbortController();
    let failure: unknown;
    let timer = setTimeout(() => idle.abort(), IDLE_MS_MAX);
    try {
      const headers = lastId === undefined ? {} : { "Last-Event-ID": lastId };
      const { body } = await open(headers, AbortSignal.any([signal, idle.signal]));
      if (body === null) return;
      onConnection(true);
      for await (const { id, kind, data } of parseSseStream(body)) {
        clearTimeout(timer);
        timer = setTimeout(() => idle.abort(), IDLE_MS_MAX);
        lostAt = undefined;
        waitMs = WAIT_MS;
        lastId = id ?? lastId;
        if (id !== undefined) onEventId?.(id);
        if (kind === "end") return;
        if (data !== undefined) yield data;
      }
    } catch (error) {
      if (signal.aborted) return;
      // Do not retry a request that the server rejected.
      const isRejected =
        error instanceof Error && "status" in error && Number(error.status) < 500 && !("isOutage" in error);
      lostAt ??= Date.now();
      if (isRejected || Date.now() - lostAt >= patienceMs) throw error;
      failure = error;
    } finally {
      clearTimeout(timer);
    }
    onConnection(false, failure);
    if (!signal.aborted) await abortableDelay(waitMs, signal);
  }
}

interface ParsedEvent {
  readonly id: string | undefined;
  readonly kind: string | undefined;
  readonly data: string | undefined;
}

export async function* parseSseStream(body: ReadableStream<Uint8Array>): AsyncGenerator<ParsedEvent> {
  const reader = body.getReader(); // Some browsers cannot iterate over a stream.
  const decoder = new TextDecoder();
  try {
    for (let text = ""; ;) {
      const { done, value } = await reader.read();
      if (done) return;
      const blocks = `${text}${decoder.decode(value, { stream: true })}`.split("\n\n");
      text = blocks.pop() ?? "";
      for (const block of blocks) yield parseEvent(block);
    }
  } finally {
    await reader.cancel().catch(() => undefined); // The stream may have failed already.
  }
}

function parseEvent(block: string): ParsedEvent {
  const fields = new Map<string, string>();
  for (const line of block.split("\n")) {
    const end = line.indexOf(":");
    if (end > 0) fields.set(line.slice(0, end), line.slice(end + 1).replace(/^ /, ""));
  }
  return { id: fields.get("id"), kind: fields.get("event"), data: fields.get("data") };
}
