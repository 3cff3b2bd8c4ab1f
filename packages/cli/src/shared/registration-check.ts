/** Reports how a registration would affect in-flight invocations, before the registration is applied. */
import { HoldfastClientError, type AdminClient, type RegisterDeploymentRequest } from "@holdfast/client";
import {
  hasVerdicts,
  mayAffectInFlight,
  escapeLine,
  describeInFlightImpact,
  withoutOtherServices,
  type CompatibilityReport,
  type RegisterDeploymentResponse,
} from "@holdfast/protocol";

import type { Output } from "../output/output.ts";
import { printCheckReport } from "./replay-check-view.ts";

/**
 * Runs the replay check and then registers the deployment. Throws before the check if a dry run shows that the server would
 * reject the registration. If the check cannot run, the registration continues.
 */
export async function checkAndRegister(
  { deployments }: AdminClient,
  request: RegisterDeploymentRequest,
  out: Output,
): Promise<RegisterDeploymentResponse & { readonly check?: CompatibilityReport }> {
  const planned = await deployments.register({ ...request, dryRun: true });
  const check = mayAffectInFlight(planned, request.force === true)
    ? await checked(deployments, request, out)
    : undefined;
  if (check !== undefined && hasVerdicts(check) && !out.isJson) {
    out.print("Replay check of in-flight invocations against this code:");
    printCheckReport(out, withoutOtherServices(check));
    for (const sentence of describeInFlightImpact(planned, check)) out.print(escapeLine(sentence));
    out.print();
  }
  const response = request.dryRun === true ? planned : await registerWithCallChecks(deployments, request);
  return check === undefined ? response : { ...response, check };
}

async function registerWithCallChecks(
  deployments: AdminClient["deployments"],
  request: RegisterDeploymentRequest,
): Promise<RegisterDeploymentResponse> {
  try {
    return await deployments.register({ ...request, checkCalls: true });
  } catch (error) {
    // An older server rejects the field before it changes anything.
    if (!(error instanceof HoldfastClientError) || error.details["field"] !== "checkCalls") throw error;
    return await deployments.register(request);
  }
}

async function checked(
  deployments: AdminClient["deployments"],
  { url, additionalHeaders }: RegisterDeploymentRequest,
  out: Output,
): Promise<CompatibilityReport | undefined> {
  out.progress("Replaying in-flight invocations…");
  try {
    return await deployments.check({
      url,
      ...(additionalHeaders === undefined ? {} : { additionalHeaders }),
    });
  } catch (error) {
    if (!(error instanceof HoldfastClientError)) throw error;
    out.note(`In-flight invocations were not checked: ${escapeLine(error.message)}`);
    return undefined;
  } finally {
    out.endProgress();
  }
}
