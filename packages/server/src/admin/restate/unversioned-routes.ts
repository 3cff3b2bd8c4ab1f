/**
 * Handles the unversioned paths that serve both APIs. For deployments, the request body determines whether Holdfast's or
 * Restate's API applies. `GET /version` responds with the fields of both.
 */

import { HoldfastError } from "@holdfast/protocol";

import { boolean, readFields, required, text } from "../../base/index.ts";
import { deploymentUsage } from "../operations/deployments/deployment-usage.ts";
import { deploymentInfo, readUrl } from "../operations/deployments/registration.ts";
import { registerDeployment } from "../routes/deployments/deployments.ts";
import {
  jsonBody,
  param,
  type AdminRoute,
  readQuery,
  type AdminResponse,
  type AdminExchange,
} from "../routes/request-context.ts";
import { changeDeployment, registerRestateDeployment, updateDeployment } from "./deployments.ts";
import { asAdminRoute } from "./request-context.ts";
import { RestateRefusal } from "./restate-errors.ts";
import { restateVersion } from "./server-info.ts";

const registerViaRestate = asAdminRoute(registerRestateDeployment);
const updateViaRestate = asAdminRoute(updateDeployment);

/** Holdfast requests have "url". Restate requests have "uri" or "arn". */
export const registerInEitherApi: AdminRoute = (exchange) => {
  const input = jsonBody(exchange);
  const isRestates =
    typeof input === "object" && input !== null && !("url" in input) && ("uri" in input || "arn" in input);
  return isRestates ? registerViaRestate(exchange) : registerDeployment(exchange);
};

/**
 * Updates a deployment through either API. A Holdfast request has "url" and changes the deployment's address, which lets
 * invocations resume if they cannot continue at the old address.
 */
export const updateInEitherApi: AdminRoute = async (exchange) => {
  const body = jsonBody(exchange);
  if (typeof body !== "object" || body === null || !("url" in body)) return updateViaRestate(exchange);
  const input = readFields(body, { url: text, dryRun: boolean });
  const url = readUrl(required(input.url, "url"));
  const { dryRun = false } = input;
  const unchanged = { headers: undefined, http11Only: false, isLambda: undefined, isOverwriting: false };
  const use = await deploymentUsage(exchange.engine);
  if (dryRun) use.whole();
  try {
    const row = await changeDeployment(exchange, param(exchange, "id"), {
      ...unchanged,
      url,
      isDryRun: dryRun,
    });
    return { body: { ...deploymentInfo(use, row), ...(dryRun ? { dryRun } : {}) } };
  } catch (error) {
    if (!(error instanceof RestateRefusal)) throw error;
    throw new HoldfastError("deployment-incompatible", { url, reason: error.message });
  }
};

export function getVersion(exchange: AdminExchange): AdminResponse {
  readQuery(exchange);
  return { body: { ...restateVersion(exchange.settings), ...exchange.settings.version } };
}
