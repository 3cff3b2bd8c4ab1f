import { request as httpRequest, STATUS_CODES, type IncomingMessage } from "node:http";
import { finished, type Duplex } from "node:stream";

import { HEADERS_BYTES_MAX } from "../network/headers-limit.ts";
import { requestPath, proxiedHeaders, upstreamUpgradeHeaders } from "./forwarded-headers.ts";
import { RAW_FRAMING, relayStream, type RelayCloser } from "./frame-aware-relay.ts";
import {
  classifyProxyError,
  type ProxyExchange,
  type ProxyOutcome,
  UPSTREAM_IDLE_MS,
  onUpstreamConnected,
} from "./proxy-request.ts";
import { statusPageHeaders, renderEdgeStatusPage, type EdgeStatusPage } from "./render-status-page.ts";
import type { Upstream } from "./routing-snapshot.ts";
import {
  webSocketCloseFrame,
  WebSocketFrameTracker,
  WS_CLOSE_GOING_AWAY,
  WS_CLOSE_NORMAL,
  WS_CLOSE_RESTART,
} from "./websocket-frames.ts";

/** How long the peer may keep a connection open after the last byte was sent to it, in milliseconds. */
const KEEP_MS_MAX = 1_000;
/** How long a peer may take to read buffered data after the other side has closed, in milliseconds. */
const FLUSH_MS_MAX = 10_000;

export interface UpgradeExchange extends Pick<ProxyExchange, "request" | "origin" | "additions" | "tracked"> {
  readonly client: Duplex;
  /** Bytes that the client has already sent in the new protocol. */
  readonly head: Uint8Array;
  readonly onStatus: (status: number) => void;
  /** Called when both sides have switched to the new protocol. */
  readonly onStream: (close: RelayCloser) => void;
  /** Called if the instance ends a WebSocket first, and not with a normal close frame. */
  readonly onDropped: () => void;
}

/**
 * Forwards an upgrade request, such as a WebSocket handshake, and then relays bytes in both directions. Resolves when the
 * instance has responded or the attempt has failed.
 */
export function proxyUpgrade(upgrade: UpgradeExchange, { address }: Upstream): Promise<ProxyOutcome> {
  const { request, client, head, origin, tracked, onStatus, onStream } = upgrade;
  const outgoing = httpRequest({
    host: address.host,
    port: address.port,
    method: request.method,
    path: requestPath(request),
    headers: upstreamUpgradeHeaders(request, origin),
    agent: false,
    timeout: UPSTREAM_IDLE_MS,
    maxHeaderSize: HEADERS_BYTES_MAX,
  });
  tracked.abandon = (reason) => outgoing.destroy(new Error(reason)); // `abandon` is not called once the response has started.
  return new Promise((resolve) => {
    let isSent = false;
    const onClientGone = (): void => {
      outgoing.destroy();
      resolve({ kind: "over" });
    };
    client.once("close", onClientGone);
    outgoing.once("timeout", () => outgoing.destroy(new Error("silence")));
    outgoing.once("upgrade", (response, instance, instanceHead) => {
      onStatus(response.statusCode ?? 0);
      instance.setTimeout(0);
      client.off("close", onClientGone);
      const protocol = ["Connection", "Upgrade", "Upgrade", response.headers.upgrade ?? ""];
      client.write(responseHead(response, [...proxiedHeaders(response, upgrade, address), ...protocol]));
      instance.unshift(instanceHead);
      client.unshift(head);
      instance.on("error", () => undefined); // "close" follows.
      const isWebSocket = response.headers.upgrade?.toLowerCase() === "websocket";
      onStream(join(client, instance, isWebSocket, upgrade.onDropped));
      resolve({ kind: "over" });
    });
    outgoing.once("response", (response) => {
      // The instance rejected the upgrade. Closing the connection marks the end of its response.
      outgoing.setTimeout(0);
      onStatus(response.statusCode ?? 0);
      client.write(
        responseHead(response, [...proxiedHeaders(response, upgrade, address), "Connection", "close"]),
      );
      response.pipe(client);
      response.on("error", () => client.destroy());
      closeAfterEnd(client);
      resolve({ kind: "over" });
    });
    outgoing.on("error", (error) => {
      client.off("close", onClientGone);
      const [reason, isBrokenOff] = classifyProxyError(error);
      resolve({ kind: "failed", reason, isSent, isBrokenOff: isBrokenOff && reason !== "silence" });
    });
    onUpstreamConnected(outgoing, () => {
      isSent = true;
      outgoing.end();
    });
  });
}

/**
 * Relays data in both directions. When the edge proxy closes a WebSocket, each side receives a close frame as if from the
 * other side.
 */
function join(client: Duplex, instance: Duplex, isWebSocket: boolean, onDropped: () => void): RelayCloser {
  let hasEnded = !isWebSocket;
  const onEnd = (isDropped: boolean): void => {
    if (isDropped && !hasEnded) onDropped();
    hasEnded = true;
  };
  const direction = (from: Duplex, to: Duplex, farewell: () => Uint8Array): RelayCloser => {
    const onCloseFrame = (code = WS_CLOSE_NORMAL): void =>
      onEnd(from === instance && code !== WS_CLOSE_NORMAL);
    const frames = isWebSocket ? new WebSocketFrameTracker(onCloseFrame) : undefined;
    for (const event of ["end", "close"]) from.once(event, () => onEnd(from === instance));
    const stop = relayStream(from, to, frames ?? RAW_FRAMING);
    from.once("end", () => to.end()).once("close", () => flushAndClose(to));
    return async (withinMs) => {
      await stop(withinMs);
      if (frames?.isBetween === true && !frames.hasClosed && to.writable) to.write(farewell());
    };
  };
  const down = direction(instance, client, () => webSocketCloseFrame(WS_CLOSE_RESTART, "client"));
  const up = direction(client, instance, () => webSocketCloseFrame(WS_CLOSE_GOING_AWAY, "server"));
  return async (withinMs) => {
    // Close the direction toward the instance last. After receiving a close frame, the instance would drop the rest of any
    // frame that it is sending.
    const begin = performance.now();
    onEnd(false);
    await down(withinMs);
    await up(Math.max(0, withinMs - (performance.now() - begin)));
    for (const side of [client, instance]) flushAndClose(side);
  };
}

/** Closes a connection after flushing the data written to it. */
function flushAndClose(side: Duplex): void {
  if (side.destroyed) return;
  const timer = setTimeout(() => side.destroy(), FLUSH_MS_MAX).unref();
  side.once("close", () => clearTimeout(timer));
  closeAfterEnd(side.end());
}

/** Responds to an upgrade request with an edge proxy page and closes the connection. */
export function rejectUpgrade(request: IncomingMessage, client: Duplex, page: EdgeStatusPage): void {
  const { type, body } = renderEdgeStatusPage(page, request);
  const length = new TextEncoder().encode(body).length;
  const headers = Object.entries(statusPageHeaders(page, type))
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join("");
  client.end(
    `HTTP/1.1 ${page.status} ${STATUS_CODES[page.status] ?? ""}\r\n` +
      `${headers}Content-Length: ${length}\r\nConnection: close\r\n\r\n${body}`,
  );
  closeAfterEnd(client);
}

/** Closes a connection after its last byte. Keeps reading, because a paused socket does not report that the peer has closed. */
function closeAfterEnd(side: Duplex): void {
  side.resume();
  finished(side, { readable: false }, () => setTimeout(() => side.destroy(), KEEP_MS_MAX).unref());
}

function responseHead({ statusCode = 502 }: IncomingMessage, headers: readonly string[]): string {
  const lines = [`HTTP/1.1 ${statusCode} ${STATUS_CODES[statusCode] ?? ""}`];
  for (let index = 0; index + 1 < headers.length; index += 2)
    lines.push(`${headers[index]}: ${headers[index + 1]}`);
  return `${lines.join("\r\n")}\r\n\r\n`;
}
