/** `POST /deployments/bulk-delete`: removes each deployment separately, like `DELETE /deployments/{id}`. */

import { setImmediate as nextTurn } from "node:timers/promises";

import { HoldfastError, parseDeploymentId } from "@holdfast/protocol";

import { boolean, invalidRequest, list, required, text, known } from "../../base/index.ts";
import { rejectionError } from "../../ingress/index.ts";
import type { EngineAccess } from "../../runtime/index.ts";
import {
  proposeRemoval,
  usageBeforeRemoval,
  type DeploymentUsage,
} from "../operations/deployments/deployment-usage.ts";
import { jsonBody } from "../routes/exchange.ts";
import type { RestateResponse, RestateExchange } from "./exchange.ts";
import { messageWithHint } from "./restate-errors.ts";

/** The maximum number of deployments in one request. */
const REMOVED_MAX = 1_000;
/** The number of removals proposed at a time, so that other requests are served in between. */
const SLICE = 50;

const readRemoval = known({ deployment_ids: list(text), force: boolean });

type Failed = {
  readonly deployment_id: string;
  readonly reason: "not_found" | "in_use";
  readonly error: string;
};

export async function removeDeployments(exchange: RestateExchange): Promise<RestateResponse> {
  const { engine } = exchange;
  // This route returns 400 for an invalid body, whereas the other Restate routes return 422.
  const { deployment_ids: input, force = false } = readRemoval(jsonBody(exchange), "");
  const ids = required(input, "deployment_ids");
  if (ids.length > REMOVED_MAX)
    throw invalidRequest(`"deployment_ids" has ${ids.length} IDs; the maximum is ${REMOVED_MAX}`);
  for (const id of ids) {
    if (parseDeploymentId(id) === undefined)
      throw new HoldfastError("deployment-id-invalid", { deploymentId: id.slice(0, 100) });
  }
  const unique = [...new Set(ids)];
  const failed: Failed[] = [];
  const use = await usageBeforeRemoval(engine, force);
  for (let at = 0; at < unique.length; at += SLICE) {
    const slice = unique.slice(at, at + SLICE);
    const results = await Promise.all(slice.map((id) => removeOne(engine, use, id, force)));
    failed.push(...results.filter((result) => result !== undefined));
    await nextTurn();
  }
  const kept = new Set(failed.map((failure) => failure.deployment_id));
  return { body: { succeeded: unique.filter((id) => !kept.has(id)), failed } };
}

async function removeOne(
  engine: EngineAccess,
  use: DeploymentUsage,
  id: string,
  force: boolean,
): Promise<Failed | undefined> {
  const outcome = await proposeRemoval(engine, use, id, force);
  if (outcome.ok) return undefined;
  return {
    deployment_id: id,
    reason: outcome.code === "deployment-not-found" ? "not_found" : "in_use",
    error: messageWithHint(rejectionError(outcome, { deploymentId: id })),
  };
}
