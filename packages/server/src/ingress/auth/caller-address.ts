/** Determines the address of a caller that may be behind proxies. Each proxy appends its client's address to X-Forwarded-For. */

import { isIP } from "node:net";

import type { HttpRequest } from "../../base/index.ts";

/**
 * Returns a function that finds the nearest address that is not a trusted proxy. Earlier entries in the header come from an
 * untrusted party, and are ignored.
 */
export function callerAddress(isProxy: (address: string) => boolean): (req: HttpRequest) => string {
  return ({ headers, socket, forwarded }) => {
    let address = forwarded?.client ?? socket.remoteAddress ?? "";
    const hops = headers["x-forwarded-for"];
    if (typeof hops !== "string") return address;
    for (const hop of hops.split(",").reverse()) {
      const next = hop.trim();
      if (!isProxy(address) || isIP(next) === 0) return address;
      address = next;
    }
    return address;
  };
}
