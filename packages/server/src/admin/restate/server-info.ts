/** The `/health`, `/version` and `/cluster-health` routes of Restate's admin API. */

import { HoldfastError } from "@holdfast/protocol";

import { CLUSTER_NAME } from "../../runtime/index.ts";
import type { AdminSettings } from "../routes/admin-settings.ts";
import { API_VERSIONS, type RestateResponse, type RestateExchange } from "./request-context.ts";

const NODE = 1;

export function getRestateHealth({ engine }: RestateExchange): RestateResponse {
  const { status, reason = "no reason given" } = engine.health();
  if (status === "failed")
    throw new HoldfastError("shutting-down", {}, { message: `The server has failed: ${reason}` });
  return {};
}

/** Returns the fields that Restate's clients read. Two of them determine which admin API version the clients use. */
export function restateVersion({ version }: AdminSettings): Readonly<Record<string, unknown>> {
  return {
    version: version.version,
    min_admin_api_version: Math.min(...API_VERSIONS),
    max_admin_api_version: Math.max(...API_VERSIONS),
    ingress_endpoint: `${version.ingressUrl}/`,
    features: {},
  };
}

export function getRestateVersion({ settings }: RestateExchange): RestateResponse {
  return { body: restateVersion(settings) };
}

export function getClusterHealth(): RestateResponse {
  return { body: { cluster_name: CLUSTER_NAME, metadata_cluster_health: { members: [NODE] } } };
}
