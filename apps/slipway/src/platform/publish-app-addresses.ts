import { getRecord, putRecord } from "../database/named-records.ts";
import { IDENTITY_VARIABLES } from "../model/app-identity.ts";
import { appPublicHost } from "../model/public-hosts.ts";
import type { WorkflowDeps } from "../workflows/dependencies.ts";
import { urlOfHost, type PublicAddress } from "./public-address.ts";

/** The pattern of the applications' addresses that the previous server was configured with. */
const RECORD = "app-address";

/** Lets applications start with their address, and warns if processes that are still running were given another one. */
export async function publishAppAddresses(
  { addresses, desired, database }: Pick<WorkflowDeps, "addresses" | "desired" | "database">,
  config: PublicAddress & { readonly edgePort: number },
  edgePort: number,
  onWarning: (message: string) => void,
): Promise<void> {
  addresses.setEdgePort(edgePort);
  if (edgePort !== config.edgePort) await desired.apply(); // Clusters have received the configured port.
  const pattern = urlOfHost(appPublicHost("NAME", config.publicDomains), config.edgePort, config.publicProxy);
  const previous = await getRecord<string>(database.read, RECORD);
  if (previous === pattern) return;
  if (previous !== undefined)
    onWarning(
      `The applications' addresses have changed from ${previous} to ${pattern}. An instance that kept running has its former ` +
        `${IDENTITY_VARIABLES.address}. To replace it, run: slipway env apply --project NAME`,
    );
  await database.change((change) => putRecord(change, RECORD, pattern));
}
