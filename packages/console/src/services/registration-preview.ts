/** The result of a dry-run registration: what it would change, and which flags it requires. */
import { HoldfastClientError, type AdminClient, type RegisterDeploymentRequest } from "@holdfast/client";
import {
  hasVerdicts,
  mayAffectInFlight,
  describeInFlightImpact,
  withoutOtherServices,
  type CompatibilityReport,
  type ServiceChange,
  type TriggerChange,
} from "@holdfast/protocol";

export type RegistrationPreview = {
  /** The request, including the flags that the server requires to accept it. */
  readonly request: RegisterDeploymentRequest;
  readonly changes: readonly ServiceChange[];
  readonly triggers: readonly TriggerChange[];
  /** The reasons why the server would reject the request without those flags. */
  readonly blockers: readonly string[];
  /**
   * Whether the in-flight invocations are compatible with this code, and what will happen to them. Absent if none are
   * affected.
   */
  readonly open?: { readonly check: CompatibilityReport; readonly sentences: readonly string[] };
};

export async function previewRegistration(
  { deployments }: Pick<AdminClient, "deployments">,
  request: RegisterDeploymentRequest,
  blockers: readonly string[] = [],
): Promise<RegistrationPreview> {
  try {
    const planned = await deployments.register({ ...request, dryRun: true });
    const preview = { request, changes: planned.changes, triggers: planned.triggers ?? [], blockers };
    if (!mayAffectInFlight(planned, request.force === true)) return preview;
    const check = withoutOtherServices(await deployments.check({ url: request.url }));
    return !hasVerdicts(check)
      ? preview
      : { ...preview, open: { check, sentences: describeInFlightImpact(planned, check) } };
  } catch (error) {
    const allowance = requiredFlag(error, request);
    if (allowance === undefined) throw error;
    const { message } = error as HoldfastClientError;
    return previewRegistration({ deployments }, { ...request, ...allowance }, [...blockers, message]);
  }
}

function requiredFlag(
  error: unknown,
  { force, breaking }: RegisterDeploymentRequest,
): Partial<RegisterDeploymentRequest> | undefined {
  if (!(error instanceof HoldfastClientError)) return undefined;
  if (error.code === "deployment-changed" && force !== true) return { force: true };
  if (error.code === "breaking-change" && breaking !== true) return { breaking: true };
  return undefined;
}
