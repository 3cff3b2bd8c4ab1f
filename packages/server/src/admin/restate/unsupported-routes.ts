/** Handles the Restate routes that this server does not support, by responding with the reason instead of 404. */

import type { RestateRoute } from "./exchange.ts";
import { RestateRefusal } from "./restate-errors.ts";

const NOT_IMPLEMENTED = 501;

export function unsupportedError(what: string): RestateRefusal {
  return new RestateRefusal(
    NOT_IMPLEMENTED,
    `This server does not support ${what}. For alternatives, see docs/reference/restate-admin-api.md`,
  );
}

export function unsupportedRoute(what: string): RestateRoute {
  return () => {
    throw unsupportedError(what);
  };
}
