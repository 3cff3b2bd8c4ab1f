/** Checks the values of calls, promises and awakeables, which the server stores without reading their numbers. */
import type { AdminClient } from "@holdfast/client";
import { oversizedNumbers, precisionLossMessage } from "@holdfast/protocol";

/** Throws if a JavaScript handler of the service would round a number in `json`. */
export async function requireSafeNumbers(admin: AdminClient, service: string, json: string): Promise<void> {
  const [number] = oversizedNumbers(json);
  if (number !== undefined && (await admin.services.get(service)).acceptsLargeNumbers !== true)
    throw new Error(precisionLossMessage("This value", number));
}
