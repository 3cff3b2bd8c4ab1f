/** Sets up the API client for the dashboard. */
import { SlipwayError } from "../../api/client.ts";

export function isSlipwayUnauthorized(error: unknown): boolean {
  return error instanceof SlipwayError && error.status === 401;
}

/** Returns true if Slipway may have carried out the request despite the error. */
export function mayApiRequestHaveRun(error: unknown): boolean {
  // `fetch` reports a lost connection as a TypeError. A truncated response causes a SyntaxError.
  if (!(error instanceof SlipwayError)) return error instanceof TypeError || error instanceof SyntaxError;
  return (
    error.code === "database_away_meanwhile" ||
    error.code === "leader_unavailable" ||
    (error.code === "unexpected_answer" && error.status >= 500)
  );
}
