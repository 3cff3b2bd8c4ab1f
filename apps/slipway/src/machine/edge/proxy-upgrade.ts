import { request as httpRequest, STATUS_CODES, type IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";

import { HEADERS_BYTES_MAX } from "../headers-limit.ts";
import { pageHeaders, renderPage, type EdgePage } from "./edge-page.ts";
import { pathOf, responseHeaders, upgradeHeaders } from "./forwarded-headers.ts";
import type { Origin } from "./origin.ts";
import { causeOf, SILENCE_MS_MAX, whenConnected, type Outcome } from "./proxy-request.ts";
import type { Target } from "./snapshot.ts";

/** How long a refused client may keep the connection after the response, ms. */
const KEEP_MS_MAX = 1_000;

export interface Upgrade {
  readonly request: IncomingMessage;
  readonly visitor: Duplex;
  /** What the visitor has already sent in the other protocol. */
  readonly head: Uint8Array;
  readonly origin: Origin;
  readonly additions: Readonly<Record<string, string>>;
}

/**
 * Passes on a request for another protocol, such as WebSocket, and then every byte in both directions. Resolves when the instance
 * has answered, or could not.
 */
export function proxyUpgrade(upgrade: Upgrade, { address }: Target): Promise<Outcome> {
  const { request, visitor, head, origin, additions } = upgrade;
  const outgoing = httpRequest({
    host: address.host,
    port: address.port,
    method: request.method,
    path: pathOf(request),
    headers: upgradeHeaders(request, origin),
    agent: false,
    timeout: SILENCE_MS_MAX,
    maxHeaderSize: HEADERS_BYTES_MAX,
  });
  return new Promise((resolve) => {
    let isSent = false;
    const onVisitorGone = (): void => {
      outgoing.destroy();
      resolve({ kind: "over" });
    };
    visitor.once("close", onVisitorGone);
    outgoing.once("timeout", () => outgoing.destroy(new Error("silence")));
    outgoing.once("upgrade", (answer, instance, instanceHead) => {
      instance.setTimeout(0);
      const protocol = ["Connection", "Upgrade", "Upgrade", answer.headers.upgrade ?? ""];
      visitor.write(responseHead(answer, [...responseHeaders(answer, additions), ...protocol]));
      if (instanceHead.length > 0) visitor.write(instanceHead);
      if (head.length > 0) instance.write(head);
      instance.on("error", () => visitor.destroy());
      instance.on("close", () => visitor.destroy());
      visitor.on("close", () => instance.destroy());
      instance.pipe(visitor);
      visitor.pipe(instance);
      resolve({ kind: "over" });
    });
    outgoing.once("response", (answer) => {
      // The instance has refused the upgrade. Its response ends with the connection.
      outgoing.setTimeout(0);
      visitor.write(responseHead(answer, [...responseHeaders(answer, additions), "Connection", "close"]));
      answer.pipe(visitor);
      answer.on("error", () => visitor.destroy());
      letGo(visitor);
      resolve({ kind: "over" });
    });
    outgoing.on("error", (error) => {
      visitor.off("close", onVisitorGone);
      const [reason, isBrokenOff] = causeOf(error);
      resolve({ kind: "failed", reason, isSent, isBrokenOff: isBrokenOff && reason !== "silence" });
    });
    whenConnected(outgoing, () => {
      isSent = true;
      outgoing.end();
    });
  });
}

/** Answers an upgrade request with a page of the edge, and closes the connection. */
export function refuseUpgrade(request: IncomingMessage, visitor: Duplex, page: EdgePage): void {
  const { type, body } = renderPage(page, request);
  const length = new TextEncoder().encode(body).length;
  const headers = Object.entries(pageHeaders(page, type))
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join("");
  visitor.end(
    `HTTP/1.1 ${page.status} ${STATUS_CODES[page.status] ?? ""}\r\n` +
      `${headers}Content-Length: ${length}\r\nConnection: close\r\n\r\n${body}`,
  );
  letGo(visitor);
}

/**
 * Closes the connection after the response. Reads on, because a socket that is not read does not report that the other end has
 * closed.
 */
function letGo(visitor: Duplex): void {
  visitor.resume();
  visitor.once("finish", () => setTimeout(() => visitor.destroy(), KEEP_MS_MAX).unref());
}

function responseHead({ statusCode = 502 }: IncomingMessage, headers: readonly string[]): string {
  const lines = [`HTTP/1.1 ${statusCode} ${STATUS_CODES[statusCode] ?? ""}`];
  for (let index = 0; index + 1 < headers.length; index += 2)
    lines.push(`${headers[index]}: ${headers[index + 1]}`);
  return `${lines.join("\r\n")}\r\n\r\n`;
}
