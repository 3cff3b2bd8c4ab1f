/**
 * A `fetch` for the program that hosts the server. Its requests go directly to the admin API, so they need no reachable
 * address and no trust in the server's certificate.
 */

import { type HttpHandler, FastPathResponse } from "../../base/index.ts";

const HEAD_END = "\r\n\r\n";

/** `host` must be a host name that the API accepts. */
export function inProcessAdminFetch(handler: HttpHandler, host: string): typeof fetch {
  return async (input, init) => {
    const request = new Request(input, init);
    const body = new Uint8Array(await request.arrayBuffer());
    const headers = { ...Object.fromEntries(request.headers), host, "content-length": String(body.length) };
    const { pathname, search } = new URL(request.url);
    const { method, signal } = request;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      signal.addEventListener("abort", () => reject(signal.reason as Error), { once: true });
      const send = (bytes: Uint8Array, _keepAlive: boolean, rest?: Uint8Array): void =>
        resolve(responseFrom(Buffer.concat(rest === undefined ? [bytes] : [bytes, rest])));
      handler(
        {
          method,
          url: pathname + search,
          httpVersion: "1.1",
          headers,
          headerCount: Object.keys(headers).length,
          socket: {},
          body,
        },
        new FastPathResponse({ isOpen: true, send }, 0, Date.now),
      );
    });
  };
}

function responseFrom(bytes: Buffer): Response {
  const end = bytes.indexOf(HEAD_END);
  const [first = "", ...lines] = bytes.toString("latin1", 0, end).split("\r\n");
  const headers = lines.map((line): [string, string] => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon), line.slice(colon + 1)];
  });
  const body = bytes.subarray(end + HEAD_END.length);
  return new Response(body.length === 0 ? null : new Uint8Array(body), {
    status: Number(first.split(" ")[1]),
    headers,
  });
}
