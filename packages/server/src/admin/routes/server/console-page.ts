/**
 * Serves the console, the page that a browser gets at `/`. The page contains no data. It fetches everything with the
 * operator's token, like any other client.
 */

import { readFile } from "node:fs/promises";
import { gunzipSync } from "node:zlib";

import {
  type OriginRules,
  verifyOrigin,
  type HttpRequest,
  type HttpResponse,
  splitAbsoluteTarget,
} from "../../../base/index.ts";

type ConsolePage = {
  /** The content security policy. */
  readonly policy: string;
  /** The compressed page, in base64. */
  readonly gzip: string;
};

/** In a bundled server, this is replaced with the contents of the file (tools/package/console.mjs). */
const PAGE: URL | string = new URL("../../../../../../dist/console/page.json", import.meta.url);

const NOT_BUILT =
  "The console has not been built. To build it, run `npm ci` in the Holdfast repository. The admin API works without the console: see docs/reference/admin-api.md.\n";

/** Returns true if a browser is opening the console. Other clients accept JSON or any type. */
export function isConsoleRequest({ method, url = "/", headers }: HttpRequest): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  return /^\/(\?|$)/.test(splitAbsoluteTarget(url).url) && /\btext\/html\b/i.test(headers.accept ?? "");
}

/**
 * Throws the errors of `verifyOrigin`. A link from another site may open the page, because that changes nothing and reveals
 * nothing to that site.
 */
export async function sendConsolePage(
  rules: OriginRules,
  req: HttpRequest,
  res: HttpResponse,
): Promise<void> {
  verifyOrigin({ ...rules, refuseCrossSite: false }, req);
  const takesGzip = /\bgzip\b/i.test(String(req.headers["accept-encoding"] ?? ""));
  const { status, headers, body } = consolePageResponse(await readConsolePage(PAGE), takesGzip);
  if (res.headersSent || res.destroyed) return;
  res.writeHead(status, [
    ...headers,
    "x-content-type-options",
    "nosniff",
    "cache-control",
    "no-cache",
    "vary",
    "accept, accept-encoding",
    "content-length",
    String(body.length),
  ]);
  res.end(body);
}

/** Returns undefined if the console has not been built. */
export async function readConsolePage(from: URL | string): Promise<ConsolePage | undefined> {
  if (typeof from === "string") return JSON.parse(from) as ConsolePage;
  try {
    return JSON.parse(await readFile(from, "utf8")) as ConsolePage;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

type PageResponse = {
  readonly status: number;
  readonly headers: readonly string[];
  readonly body: Uint8Array;
};

export function consolePageResponse(page: ConsolePage | undefined, takesGzip: boolean): PageResponse {
  if (page === undefined) {
    return {
      status: 404,
      headers: ["content-type", "text/plain; charset=utf-8"],
      body: Buffer.from(NOT_BUILT),
    };
  }
  const compressed = Buffer.from(page.gzip, "base64");
  const headers = [
    "content-type",
    "text/html; charset=utf-8",
    ...(takesGzip ? ["content-encoding", "gzip"] : []),
    "content-security-policy",
    page.policy,
    "cross-origin-opener-policy",
    "same-origin",
    "referrer-policy",
    "no-referrer",
  ];
  return { status: 200, headers, body: takesGzip ? compressed : gunzipSync(compressed) };
}
