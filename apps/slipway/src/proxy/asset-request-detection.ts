/** Recognizes requests for pages and for their assets, which must come from the same version during a canary release. */

import type { IncomingMessage } from "node:http";

import { hasBody } from "./proxy-request.ts";

/** A "file" has the path of an asset, but no header shows that a page has requested it. */
export type BrowserRequestKind = "page" | "asset" | "file" | "other";

/** The values of Sec-Fetch-Dest with which a browser requests a page. Every other value except "empty" is an asset. */
const PAGE_DESTINATIONS = new Set(["document", "iframe", "frame", "fencedframe", "embed", "object"]);
/** Browsers omit Sec-Fetch-Dest without TLS, and send "empty" for `fetch` and for prefetching. */
const ASSET_PATH = /^[^?]*\.(m?js|css|wasm|map|woff2?|ttf|otf|png|jpe?g|gif|svg|webp|avif|ico)(\?|$)/i;
/** A script, style sheet or font without parameters. An HTML page is not a usable response to such a path. */
const BUNDLE_PATH = /^[^?]*\.(m?js|css|wasm|woff2?|ttf|otf)$/i;
const HTML = /text\/html/i;
const [OK, NOT_FOUND] = [200, 404];

/** A request for an asset or a file has a safe method and no body. */
export function requestedResourceKind(request: IncomingMessage): BrowserRequestKind {
  const { method, url = "", headers } = request;
  const destination = headers["sec-fetch-dest"];
  if (destination !== undefined && PAGE_DESTINATIONS.has(destination)) return "page";
  if ((destination ?? "empty") !== "empty" || ASSET_PATH.test(url)) {
    if ((method !== "GET" && method !== "HEAD") || hasBody(request)) return "other";
    return destination === undefined && headers.referer === undefined ? "file" : "asset";
  }
  return destination === undefined && HTML.test(headers.accept ?? "") ? "page" : "other";
}

/**
 * Returns true if a response shows that the version does not have the asset. A single-page application returns its page for any
 * unknown path. Other successful responses must not lead to a second request: tracking pixels and JSONP endpoints have side
 * effects, and often respond with the content type of HTML.
 */
export function isAssetMiss({ url = "" }: IncomingMessage, status: number, contentType = ""): boolean {
  return status === NOT_FOUND || (status === OK && HTML.test(contentType) && BUNDLE_PATH.test(url));
}
