/** The console's entry point. It does not refer to `DECODED_VALUES`, so the page does not contain the value encoder. */
import { defaultFetch } from "#default-fetch";

import { ServerSelector } from "../server-selector.ts";
import { bearerHeader, Transport } from "../transport.ts";
import { EXACT_VALUES } from "../value-format.ts";
import { AdminClient } from "./admin-client.ts";

/** Equivalent to `connectAdmin({ adminUrl, adminToken, exactValues: true })`. */
export function connectExactAdmin(adminUrl: string, adminToken: string | undefined): AdminClient {
  const servers = new ServerSelector(adminUrl, defaultFetch);
  return new AdminClient(new Transport({ servers, headers: bearerHeader(adminToken), values: EXACT_VALUES }));
}
