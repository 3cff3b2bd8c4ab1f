/** A second header for the admin token, for browsers behind a proxy that uses `Authorization` for its own login. */

import { ADMIN_TOKEN_HEADER, HoldfastError } from "@holdfast/protocol";

import type { HttpRequest } from "../../../base/index.ts";

/**
 * Copies the token to `Authorization`, unless that already has a bearer token. Call it when a request arrives, before it is
 * forwarded, because a leader of release 0.6 reads only `Authorization`.
 */
export function adoptTokenHeader(req: HttpRequest): void {
  const { [ADMIN_TOKEN_HEADER]: token, authorization = "" } = req.headers;
  if (typeof token !== "string" || token === "" || /^Bearer /i.test(authorization)) return;
  // Replace the object, because the requests of one connection can share it.
  Object.assign(req, { headers: { ...req.headers, authorization: `Bearer ${token}` } });
}

/** A browser forgets the proxy's password when it gets status 401, so a request with the token header gets 403. */
export function invalidTokenError({ headers }: HttpRequest): HoldfastError {
  return new HoldfastError(
    headers[ADMIN_TOKEN_HEADER] === undefined ? "unauthorized" : "admin-token-invalid",
  );
}
