/** Says what a registration means for open invocations, before it is made. */
import { HoldfastClientError, type AdminClient, type RegisterDeploymentRequest } from "@holdfast/client";
import {
  hasVerdicts,
  mayConcernOpenWork,
  shownLine,
  takeOverSentences,
  withoutOtherServices,
  type CheckReport,
  type RegisterDeploymentResponse,
} from "@holdfast/protocol";

import type { Output } from "../output/output.ts";
import { printCheck } from "./check-view.ts";

/** Throws what the registration would be refused with. A check that cannot be made does not prevent it. */
export async function registerChecked(
  { deployments }: AdminClient,
  request: RegisterDeploymentRequest,
  out: Output,
): Promise<RegisterDeploymentResponse & { readonly check?: CheckReport }> {
  const planned = await deployments.register({ ...request, dryRun: true });
  const check = mayConcernOpenWork(planned, request.force === true)
    ? await checked(deployments, request, out)
    : undefined;
  if (check !== undefined && hasVerdicts(check) && !out.isJson) {
    out.print("The open invocations, replayed against this code:");
    printCheck(out, withoutOtherServices(check));
    for (const sentence of takeOverSentences(planned, check)) out.print(shownLine(sentence));
    out.print();
  }
  const response = request.dryRun === true ? planned : await deployments.register(request);
  return check === undefined ? response : { ...response, check };
}

async function checked(
  deployments: AdminClient["deployments"],
  { url, additionalHeaders }: RegisterDeploymentRequest,
  out: Output,
): Promise<CheckReport | undefined> {
  out.progress("Replaying the open invocations…");
  try {
    return await deployments.check({
      url,
      ...(additionalHeaders === undefined ? {} : { additionalHeaders }),
    });
  } catch (error) {
    if (!(error instanceof HoldfastClientError)) throw error;
    out.note(`The open invocations were not checked: ${shownLine(error.message)}`);
    return undefined;
  } finally {
    out.endProgress();
  }
}
