/** Sets up the API client for the dashboard. */
import { SlipwayClient, SlipwayError } from "../../api/client.ts";

const STATUS_UNAUTHORIZED = 401;

export function connectTo(url: string, token: string | undefined): SlipwayClient {
  return new SlipwayClient(token === undefined ? { url } : { url, token });
}

export function isUnauthorized(error: unknown): boolean {
  return error instanceof SlipwayError && error.status === STATUS_UNAUTHORIZED;
}
