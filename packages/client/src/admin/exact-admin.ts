/** The console's entry point. It does not refer to `DEFAULT_VALUE_CODEC`, so the page does not contain the value encoder. */

import { ClientServerSelector } from "../failover-server-selector.ts";
import { ClientTransport } from "../transport.ts";
import { EXACT_NUMBER_JSON_CODEC } from "../value-codec.ts";
import { AdminClient } from "./admin-client.ts";

/** Equivalent to `connectAdmin({ adminUrl, fetch: send, exactValues: true })`. */
export function connectAdminWithExactJson(adminUrl: string, send: typeof fetch): AdminClient {
  const servers = new ClientServerSelector(adminUrl, send);
  return new AdminClient(new ClientTransport({ servers, headers: {}, values: EXACT_NUMBER_JSON_CODEC }));
}
