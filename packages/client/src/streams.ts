/** Reads streams over HTTP, creates their tokens and cancels their writers. */
import {
  decodeStreamEvent,
  STREAM_END_EVENT_ID,
  STREAM_HEARTBEAT_MS,
  durationOptionToString,
  type AbortSignalLike,
  type CancelStreamOptions,
  type CancelStreamResponse,
  type ReadStreamOptions,
  type StreamEvent,
  type StreamTokenOptions,
  type StreamTokenResponse,
} from "@holdfast/protocol";

import { scopeUrlPath } from "./call-paths-and-headers.ts";
import { HoldfastClientError } from "./errors.ts";
import { sleep } from "./overload-retry.ts";
import type { ClientTransport } from "./transport.ts";

const EVENT_STREAM = "text/event-stream";
const NO_CONTENT = 204;
/** A connection that misses three heartbeats is dead, even if the network has not reported that. */
const IDLE_MS_MAX = 3 * STREAM_HEARTBEAT_MS;
const [BACKOFF_MS_MIN, BACKOFF_MS_MAX] = [100, 5_000];
/** A reader that has never connected gives up after this many retries, because its URL may be wrong. */
const FIRST_RETRIES_MAX = 4;

/**
 * Yields the events of a stream. Invariant: `after` is the position of the last complete block, and every connection resumes
 * from it, so no event is yielded twice.
 */
export async function* readStream<Item>(
  transport: ClientTransport,
  name: string,
  options: ReadStreamOptions,
): AsyncGenerator<StreamEvent<Item>, void, undefined> {
  const { scope, from, invocationId: invocation, signal, codec = transport.values, token: source } = options;
  const path = streamPath(name, scope);
  let { after } = options;
  let token: string | undefined;
  let hasConnected = false;
  for (let failures = 0; ; failures++) {
    signal?.throwIfAborted();
    const isNewToken = token === undefined;
    token ??= await resolveToken(source);
    const connection = new Connection(signal);
    let delayMs = 0;
    try {
      const response = await transport.send(path, {
        query: { after, from, invocation },
        headers: { accept: EVENT_STREAM, ...bearer(token) },
        signal: connection.signal,
      });
      if (response.status === NO_CONTENT) return;
      const reader = requireBody(response).getReader();
      const parser = new SseParser();
      hasConnected = true;
      for (let chunk; (chunk = await connection.read(reader)) !== undefined;) {
        failures = 0;
        for (const { id, data } of parser.push(chunk)) {
          signal?.throwIfAborted();
          after = id;
          if (data !== undefined)
            yield decodeStreamEvent<Item>(parseStreamEvent(data), { name, scope }, codec);
          if (id === STREAM_END_EVENT_ID) return;
        }
      }
    } catch (error) {
      signal?.throwIfAborted();
      const failure = error instanceof HoldfastClientError ? error : undefined;
      if (failure?.code === "stream-token-invalid" && typeof source === "function" && !isNewToken) {
        token = undefined;
        continue;
      }
      const isTransient = connection.hasTimedOut || (failure !== undefined && isTransientFailure(failure));
      if (!isTransient || (!hasConnected && failures >= FIRST_RETRIES_MAX)) throw error;
      delayMs = failure?.retryAfterMs ?? 0;
    } finally {
      connection.close();
    }
    const backoffMs = Math.min(BACKOFF_MS_MIN * 2 ** failures, BACKOFF_MS_MAX);
    await sleep(delayMs + backoffMs * (0.5 + Math.random() / 2), signal);
  }
}

/** Aborts one request if the caller aborts, or if the server stays silent while the reader is waiting for it. */
class Connection {
  readonly #controller = new AbortController();
  readonly #outer: AbortSignalLike | undefined;
  readonly #timer: ReturnType<typeof setInterval>;
  /** The number of heartbeat intervals that the current wait has lasted. Undefined while the consumer has the turn. */
  #waited: number | undefined = 0;
  hasTimedOut = false;

  constructor(outer: AbortSignalLike | undefined) {
    this.#outer = outer;
    outer?.addEventListener("abort", this.close);
    this.#timer = setInterval(() => {
      if (this.#waited === undefined || this.#waited++ * STREAM_HEARTBEAT_MS < IDLE_MS_MAX) return;
      this.hasTimedOut = true;
      this.close();
    }, STREAM_HEARTBEAT_MS);
    // An abandoned iterator must not keep a Node process alive after its connection has ended.
    (this.#timer as { unref?: () => void }).unref?.();
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Returns undefined if the connection has ended or broken. */
  async read(reader: {
    read(): Promise<{ value?: Uint8Array | undefined }>;
  }): Promise<Uint8Array | undefined> {
    this.#waited = 0;
    try {
      return (await reader.read()).value;
    } catch {
      return undefined; // The caller reconnects, and that request reports a lasting failure.
    } finally {
      this.#waited = undefined;
    }
  }

  readonly close = (): void => {
    clearInterval(this.#timer);
    this.#outer?.removeEventListener("abort", this.close);
    this.#controller.abort(new Error("The server has stopped responding"));
  };
}

function isTransientFailure({ status }: HoldfastClientError): boolean {
  return status === 0 || status === 408 || status === 429 || status >= 500;
}

function requireBody({ body, headers, status }: Response): ReadableStream<Uint8Array> {
  if (body !== null && headers.get("content-type")?.startsWith(EVENT_STREAM) === true) return body;
  throw new HoldfastClientError("The response is not a stream of server-sent events", {
    code: "unexpected-response",
    status,
    hint: "The response may have come from a proxy or another program. Check the URL.",
    source: "client",
  });
}

export async function requestStreamToken(
  transport: ClientTransport,
  name: string,
  { scope, expiresIn, cancel, invocationId: invocation }: StreamTokenOptions,
): Promise<string> {
  const lifetime = durationOptionToString(expiresIn);
  const { token } = await transport.json<StreamTokenResponse>([...streamPath(name, scope), "token"], {
    method: "POST",
    query: { "expires-in": lifetime, cancel, invocation },
    isRepeatable: true,
  });
  return token;
}

export async function cancelStream(
  transport: ClientTransport,
  name: string,
  { scope, invocationId: invocation, token }: CancelStreamOptions,
): Promise<number> {
  const { cancelled } = await transport.json<CancelStreamResponse>([...streamPath(name, scope), "cancel"], {
    method: "POST",
    query: { invocation },
    headers: bearer(await resolveToken(token)),
  });
  return cancelled;
}

function streamPath(name: string, scope: string | undefined): readonly string[] {
  return [...scopeUrlPath(scope ? { scope } : {}), "streams", name];
}

async function resolveToken(source: CancelStreamOptions["token"]): Promise<string | undefined> {
  return typeof source === "function" ? await source() : source;
}

function bearer(token: string | undefined): Record<string, string> {
  return token === undefined ? {} : { authorization: `Bearer ${token}` };
}

// Parses the server-sent events of a stream. It supports the subset of the format that the server writes.

/** A complete block. `data` is absent if the block only reports a position. */
type SseBlock = { readonly id: string; readonly data: string | undefined };

/** The value is the last field, and no earlier field contains text from users. */
const VALUE_FIELD = ',"value":';
const encoder = new TextEncoder();

class SseParser {
  readonly #decoder = new TextDecoder();
  #rest = "";
  #id: string | undefined;
  #data: string | undefined;

  /** Returns the blocks that this chunk completes. A block that is cut off is never returned. */
  push(chunk: Uint8Array): SseBlock[] {
    const lines = this.#decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = this.#rest + (lines[0] ?? "");
    this.#rest = lines.pop() ?? "";
    const blocks: SseBlock[] = [];
    for (const line of lines) {
      if (line.startsWith("id: ")) this.#id = line.slice(4);
      else if (line.startsWith("data: ")) this.#data = line.slice(6);
      else if (line === "") {
        if (this.#id !== undefined) blocks.push({ id: this.#id, data: this.#data });
        this.#id = this.#data = undefined;
      }
    }
    return blocks;
  }
}

/** Returns the event in a block, with the exact stored bytes of an item. */
function parseStreamEvent(data: string): StreamEvent<Uint8Array> {
  const at = data.indexOf(VALUE_FIELD);
  if (at >= 0) {
    const event = JSON.parse(`${data.slice(0, at)}}`) as { value: Uint8Array };
    event.value = encoder.encode(data.slice(at + VALUE_FIELD.length, -1));
    return event as StreamEvent<Uint8Array>;
  }
  const { base64 = "", ...event } = JSON.parse(data) as StreamEvent<Uint8Array> & { base64?: string };
  if (event.type !== "item") return event;
  return { ...event, value: Uint8Array.from(atob(base64), (character) => character.charCodeAt(0)) };
}
