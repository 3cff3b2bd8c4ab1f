/** Consumes the `GET /changes` stream. */
import { CHANGE_FEED_HEARTBEAT_MS, type ChangeFeedLine } from "@holdfast/protocol";

import { HoldfastClientError } from "../errors.ts";
import type { ClientTransport } from "../transport.ts";

export interface ChangeOptions {
  /** An invocation id. If set, `isOfInvocation` reports whether each change affects that invocation. */
  readonly invocation?: string;
  /** Ends the iteration when aborted. */
  readonly signal?: AbortSignal;
}

export interface Change {
  /**
   * True if the requested invocation, or something that it is waiting for, may have changed. Always true if no invocation
   * was requested.
   */
  readonly isOfInvocation: boolean;
}

/** If no line arrives for this long, the connection is lost or a proxy is buffering the stream. */
const IDLE_MS_MAX = 2.5 * CHANGE_FEED_HEARTBEAT_MS;

export async function* followChangeStream(
  transport: ClientTransport,
  { invocation, signal }: ChangeOptions,
): AsyncGenerator<Change, void, undefined> {
  const own = new AbortController();
  const stop = signal === undefined ? own.signal : AbortSignal.any([own.signal, signal]);
  try {
    const response = transport.send(["changes"], { query: { invocation }, signal: stop });
    let last: ChangeFeedLine = { changes: -1, invocation: -1 };
    for await (const line of readLines(await withTimeout(response))) {
      const isOfInvocation = line.invocation === undefined || line.invocation > (last.invocation ?? -1);
      if (line.changes > last.changes) yield { isOfInvocation };
      last = line;
    }
    throw connectionLost("the server closed it");
  } catch (error) {
    if (signal?.aborted === true) return;
    throw error instanceof HoldfastClientError ? error : connectionLost("a network error occurred", error);
  } finally {
    own.abort();
  }
}

async function* readLines({ body }: Response): AsyncGenerator<ChangeFeedLine, void, undefined> {
  if (body === null) return;
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let text = "";
  for (;;) {
    const { done, value } = await withTimeout(reader.read());
    if (done) return;
    const lines = (text + decoder.decode(value, { stream: true })).split("\n");
    text = lines.pop() ?? "";
    for (const line of lines) yield JSON.parse(line) as ChangeFeedLine;
  }
}

async function withTimeout<Value>(promise: Promise<Value>): Promise<Value> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(connectionLost("it timed out")), IDLE_MS_MAX);
  });
  try {
    return await Promise.race([promise, late]);
  } finally {
    clearTimeout(timer);
    // Prevent an unhandled rejection: closing the connection rejects this promise when nothing awaits it anymore.
    promise.catch(() => {});
  }
}

function connectionLost(reason: string, cause?: unknown): HoldfastClientError {
  return new HoldfastClientError(`The connection to the change stream was lost: ${reason}`, {
    code: "unreachable",
    status: 0,
    hint: "Reconnect and reload your data, because changes may have been missed.",
    source: "client",
    ...(cause === undefined ? {} : { cause }),
  });
}
