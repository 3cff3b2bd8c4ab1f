import { pageAnswer, readPage } from "@holdfast/server/internals";

/** `npm ci` makes it (tools/package/library.mjs). */
const FILE = new URL("../../../../../dist/slipway/page.json", import.meta.url);
const NOT_BUILT =
  "The dashboard is not built. `npm ci` in the checkout of Slipway builds it. The commands and the API work without it.\n";

/** The dashboard, which a browser gets at `/`. It holds no data: what it shows, it asks the API for. Undefined for other requests. */
export async function dashboardPage(request: Request, file: URL = FILE): Promise<Response | undefined> {
  const { method, headers, url } = request;
  const isAsked = ["GET", "HEAD"].includes(method) && new URL(url).pathname === "/";
  if (!isAsked) return undefined;
  const page = await readPage(file);
  if (page === undefined)
    return new Response(NOT_BUILT, { status: 404, headers: { "Content-Type": "text/plain; charset=utf-8" } });
  const answer = pageAnswer(page, /\bgzip\b/i.test(headers.get("accept-encoding") ?? ""));
  const given = new Headers({
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-cache",
    Vary: "Accept-Encoding",
  });
  for (let at = 0; at < answer.headers.length; at += 2)
    given.set(answer.headers[at] ?? "", answer.headers[at + 1] ?? "");
  return new Response(method === "HEAD" ? null : Buffer.from(answer.body), {
    status: answer.status,
    headers: given,
  });
}
