import type { IncomingMessage } from "node:http";

/** A page that the edge proxy serves itself when no application can respond to a request. */
export type EdgeStatusPage = {
  readonly status: number;
  /** A stable error code, sent in the x-slipway-error header. */
  readonly code:
    | "unknown_host"
    | "offline"
    | "held_too_long"
    | "starting"
    | "no_healthy_instance"
    | "does_not_start"
    | "instance_failed"
    | "instance_timeout"
    | "upload_stalled"
    | "https_required"
    | "index";
  readonly title: string;
  readonly text: string;
  /** The suggested action for the client. */
  readonly hint?: string;
  readonly links?: readonly string[];
  /** The number of seconds after which a retry may succeed. Browsers reload the page automatically. */
  readonly retryAfterS?: number;
  readonly location?: string;
};

/**
 * Returns a page's response headers. Pages show untrusted host names and messages. Even if such text bypassed the escaping,
 * these headers would block scripts, fetches and framing.
 */
export function statusPageHeaders(page: EdgeStatusPage, type: string): Readonly<Record<string, string>> {
  return {
    "Content-Type": `${type}; charset=utf-8`,
    "Cache-Control": "no-store",
    "X-Content-Type-Options": "nosniff",
    "Content-Security-Policy":
      "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "X-Slipway-Error": page.code,
    ...(page.retryAfterS === undefined ? {} : { "Retry-After": String(page.retryAfterS) }),
    ...(page.location === undefined ? {} : { Location: page.location }),
  };
}

/** Renders a page as JSON if the client requests it, and as HTML otherwise. */
export function renderEdgeStatusPage(
  page: EdgeStatusPage,
  { method, headers: { accept = "" } }: Pick<IncomingMessage, "method" | "headers">,
): { readonly type: "application/json" | "text/html"; readonly body: string } {
  if (/\bjson\b/i.test(accept) && !/\bhtml\b/i.test(accept)) {
    const { code, text: message, hint } = page;
    return { type: "application/json", body: `${JSON.stringify({ error: { code, message, hint } })}\n` };
  }
  return { type: "text/html", body: html(page, method === "GET") };
}

function html({ title, text, hint, links = [], retryAfterS }: EdgeStatusPage, isReloaded: boolean): string {
  const list = links.map((url) => `<li><a href="${escape(url)}">${escape(url)}</a></li>`).join("");
  const refresh =
    isReloaded && retryAfterS !== undefined ? `<meta http-equiv="refresh" content="${retryAfterS}">\n` : "";
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
${refresh}<title>${escape(title)}</title>
<style>
  body { font: 16px/1.5 system-ui, sans-serif; max-width: 40rem; margin: 15vh auto; padding: 0 1rem; color-scheme: light dark; overflow-wrap: anywhere }
  footer { margin-top: 3rem; opacity: 0.7; font-size: 0.85rem }
</style>
<h1>${escape(title)}</h1>
<p>${escape(text)}</p>
${hint === undefined ? "" : `<p>${escape(hint)}</p>\n`}${list === "" ? "" : `<ul>${list}</ul>\n`}<footer>Slipway</footer>
</html>
`;
}

function escape(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll('"', "&quot;");
}
