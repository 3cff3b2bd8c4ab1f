/**
 * Sends requests only while this server is the leader.
 *
 * A request may have to wait for a connection or for buffer space. If the process freezes in the meantime, another server
 * may take over and complete the invocation. The stale journal would then make the handler rerun recorded steps, because an
 * endpoint that is invoked by requests cannot know which server is the leader.
 */

import type { RunIfLeader } from "../transport.ts";
import type { EndpointStream, HttpExchangeEvents, HttpExchangeHead, HttpTransport } from "./http-exchange.ts";
import { Http1Transport, type HttpTransportOptions } from "./http1-transport.ts";
import { Http2Transport } from "./http2-transport.ts";

/**
 * If the connection cannot immediately accept a write larger than this, the transport holds back the last byte until it has
 * confirmed leadership again. Node buffers such data, and would send it later without a leadership check.
 */
const UNBUFFERED_BYTES_MAX = 16 * 1024;

export function createHttpTransport(http: "1.1" | "2", options: HttpTransportOptions): HttpTransport {
  const transport: HttpTransport = http === "2" ? new Http2Transport(options) : new Http1Transport(options);
  const { whenLeading } = options;
  if (whenLeading === undefined) return transport;
  return {
    open: (request, listener) => openWhileLeading(transport, whenLeading, request, listener),
    get isReachable() {
      return transport.isReachable;
    },
    get exchangesMax() {
      return transport.exchangesMax;
    },
    close: () => transport.close(),
  };
}

function openWhileLeading(
  transport: HttpTransport,
  whenLeading: RunIfLeader,
  request: HttpExchangeHead,
  listener: HttpExchangeEvents,
): EndpointStream {
  let lastByte: Uint8Array | undefined;
  let endsAfterLastByte = false;
  let isOver = false;
  const resumeWriting = (): void => {
    if (isOver) return;
    const held = lastByte;
    lastByte = undefined;
    const hasCapacity = held === undefined || exchange.write(held);
    if (held !== undefined && endsAfterLastByte) exchange.end();
    else if (hasCapacity) listener.onWritable();
  };
  const exchange = transport.open(request, {
    onWritable: () => whenLeading(resumeWriting),
    onHead: (status, headers) => listener.onHead(status, headers),
    onData: (chunk) => listener.onData(chunk),
    onEnd: () => {
      isOver = true;
      listener.onEnd();
    },
    onBroken: (reason, isReached) => {
      isOver = true;
      listener.onBroken(reason, isReached);
    },
  });
  return {
    write: (bytes) => {
      if (bytes.length <= UNBUFFERED_BYTES_MAX) return exchange.write(bytes);
      if (exchange.write(bytes.subarray(0, -1))) return exchange.write(bytes.subarray(-1));
      lastByte = bytes.subarray(-1);
      return false;
    },
    end: () => {
      if (lastByte === undefined) exchange.end();
      else endsAfterLastByte = true;
    },
    pause: () => exchange.pause(),
    resume: () => exchange.resume(),
    cancel: () => {
      isOver = true;
      exchange.cancel();
    },
  };
}
