/** Reads server-sent events with plain `fetch`, which can send a token, unlike the browser's `EventSource`. */

import { pause } from "../../operations/follow.ts";

const WAIT_MS = 500;
const WAIT_MS_MAX = 5_000;
/** The server says something every 15 s. After this time without a word it has gone, even if nobody has closed the connection. */
const SILENCE_MS = 40_000;

export interface FollowOptions {
  readonly signal?: AbortSignal;
  /** How long to try to connect again before the error is thrown, ms. Default: without end. */
  readonly patienceMs?: number;
  /** Called with true when the server answers, and with false when the connection is lost, or was not made for `error`. */
  readonly onConnection?: (isThere: boolean, error?: unknown) => void;
}

/** `headers` has "Last-Event-ID" when the connection is not the first. */
export type OpenStream = (
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
) => Promise<Response>;

/**
 * The data of each event. If the connection is lost, it is opened again, and goes on behind the last event. Ends when the server says
 * that there will be no more (by closing the stream after an event "end"), and when the signal aborts.
 */
export async function* followStream(
  open: OpenStream,
  {
    signal = new AbortController().signal,
    patienceMs = Number.POSITIVE_INFINITY,
    onConnection = () => undefined,
  }: FollowOptions = {},
): AsyncGenerator<string> {
  let lastId: string | undefined;
  let lostAt: number | undefined;
  for (let waitMs = WAIT_MS; !signal.aborted; waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
    const silence = new AbortController();
    let failure: unknown;
    let timer = setTimeout(() => silence.abort(), SILENCE_MS);
    try {
      const headers = lastId === undefined ? {} : { "Last-Event-ID": lastId };
      const { body } = await open(headers, AbortSignal.any([signal, silence.signal]));
      if (body === null) return;
      onConnection(true);
      for await (const { id, kind, data } of parseEvents(body)) {
        clearTimeout(timer);
        timer = setTimeout(() => silence.abort(), SILENCE_MS);
        lostAt = undefined;
        waitMs = WAIT_MS;
        lastId = id ?? lastId;
        if (kind === "end") return;
        if (data !== undefined) yield data;
      }
    } catch (error) {
      if (signal.aborted) return;
      // What the server refuses, it will refuse again.
      const isRefused = error instanceof Error && "status" in error && Number(error.status) < 500;
      lostAt ??= Date.now();
      if (isRefused || Date.now() - lostAt >= patienceMs) throw error;
      failure = error;
    } finally {
      clearTimeout(timer);
    }
    onConnection(false, failure);
    if (!signal.aborted) await pause(waitMs, signal);
  }
}

interface ParsedEvent {
  readonly id?: string;
  readonly kind?: string;
  readonly data?: string;
}

export async function* parseEvents(body: ReadableStream<Uint8Array>): AsyncGenerator<ParsedEvent> {
  const reader = body.getReader(); // Not every browser can iterate over a stream.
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
    await reader.cancel().catch(() => undefined); // It may have failed already.
  }
}

function parseEvent(block: string): ParsedEvent {
  const fields = new Map<string, string>();
  for (const line of block.split("\n")) {
    const end = line.indexOf(":");
    if (end > 0) fields.set(line.slice(0, end), line.slice(end + 1).replace(/^ /, ""));
  }
  const [id, kind, data] = [fields.get("id"), fields.get("event"), fields.get("data")];
  return {
    ...(id === undefined ? {} : { id }),
    ...(kind === undefined ? {} : { kind }),
    ...(data === undefined ? {} : { data }),
  };
}
