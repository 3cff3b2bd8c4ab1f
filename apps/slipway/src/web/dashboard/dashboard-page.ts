import { readFile } from "node:fs/promises";
import { gunzipSync } from "node:zlib";

import { DASHBOARD_BUNDLE_FILE } from "../../platform/installation.ts";
import { ignoreMissingFile } from "../../secrets/private-files.ts";

const NOT_BUILT =
  "The dashboard has not been built. To build it, run `npm ci` in the Slipway repository. The CLI and the API work without the dashboard.\n";

/** `policy` is the content security policy. `gzip` is the compressed HTML in base64. */
type BuiltPage = { readonly policy: string; readonly gzip: string };

/** Responds to `GET /` with the dashboard, which loads its data from the API. Returns undefined for other requests. */
export async function serveDashboardPage(request: Request): Promise<Response | undefined> {
  const { method, headers, url } = request;
  const isRequested = ["GET", "HEAD"].includes(method) && new URL(url).pathname === "/";
  if (!isRequested) return undefined;
  const built = await readFile(DASHBOARD_BUNDLE_FILE, "utf8").catch(ignoreMissingFile);
  if (built === undefined)
    return new Response(NOT_BUILT, { status: 404, headers: { "Content-Type": "text/plain; charset=utf-8" } });
  const page = JSON.parse(built) as BuiltPage;
  const acceptsGzip = /\bgzip\b/i.test(headers.get("accept-encoding") ?? "");
  const compressed = Buffer.from(page.gzip, "base64");
  const body = acceptsGzip ? compressed : gunzipSync(compressed);
  return new Response(method === "HEAD" ? null : body, {
    headers: {
      "Content-Type": "text/html; charset=utf-8",
      ...(acceptsGzip ? { "Content-Encoding": "gzip" } : {}),
      "Content-Security-Policy": page.policy,
      "Cross-Origin-Opener-Policy": "same-origin",
      "Referrer-Policy": "no-referrer",
      "X-Content-Type-Options": "nosniff",
      "Cache-Control": "no-cache",
      Vary: "Accept-Encoding",
    },
  });
}
