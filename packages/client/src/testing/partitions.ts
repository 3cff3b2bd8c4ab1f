/** Runs several partitions, with one client for each partition's ingress. All clients use the same admin API. */
import { connect } from "@holdfast/client";

import { servePartitions } from "../../../server/src/hosts/standalone/testing/partitions.ts";

export async function connectPartitions(t, services, settings = {}) {
  const served = await servePartitions(t, services, settings);
  const { ingressUrls, adminUrl, adminToken } = served;
  return { ...served, clients: ingressUrls.map((url) => connect({ url, adminUrl, adminToken })) };
}
