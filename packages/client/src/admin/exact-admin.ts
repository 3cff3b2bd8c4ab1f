/** The console's entry point. It does not refer to `DEFAULT_VALUE_CODEC`, so the page does not contain the value encoder. */
import { defaultFetch } from "#default-fetch";

import { ClientServerSelector } from "../failover-server-selector.ts";
import { bearerHeader, ClientTransport } from "../transport.ts";
import { EXACT_NUMBER_JSON_CODEC } from "../value-codec.ts";
import { AdminClient } from "./admin-client.ts";

/** Equivalent to `connectAdmin({ adminUrl, adminToken, exactValues: true })`. */
export function connectAdminWithExactJson(adminUrl: string, adminToken: string | undefined): AdminClient {
  const servers = new ClientServerSelector(adminUrl, defaultFetch);
  return new AdminClient(
    new ClientTransport({ servers, headers: bearerHeader(adminToken), values: EXACT_NUMBER_JSON_CODEC }),
  );
}
