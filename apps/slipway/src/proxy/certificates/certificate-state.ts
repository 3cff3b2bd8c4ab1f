import type { CertificateState } from "../../model/interfaces/certificates.ts";
import type { AcmeFailure } from "./order-failures.ts";

const DAY_MS = 86_400_000;
/** The warning period for expiring user-supplied certificates. Renewal tools normally renew earlier than this. */
const SOON_MS = 14 * DAY_MS;
const BRING = "provide a certificate with --certificates DIR";
export const ACME_DNS_HINT =
  "The domain's DNS record must point to this machine, and the authority must be able to reach port 80.";

export interface ServedCertificate {
  readonly issuer: string;
  /** The expiry time, in epoch milliseconds. */
  readonly validUntil: number;
  /** The time from which an ordered certificate is renewed, in epoch milliseconds. */
  readonly renewAt: number;
  /** True if the user supplied the certificate. Slipway never renews it. */
  readonly isUsers: boolean;
}

export interface HostCertificateFacts {
  readonly served: ServedCertificate | undefined;
  readonly failure: AcmeFailure | undefined;
  /** The reason why the user's certificate for the host name is not used. */
  readonly fileProblem: string | undefined;
  /** True if the authority could validate the host name. */
  readonly isCheckable: boolean;
  /** True if an authority is configured. */
  readonly isOrdering: boolean;
  /** True if the host name routes to a deployment. */
  readonly isInUse: boolean;
  readonly now: number;
}

export function certificateState(info: HostCertificateFacts): CertificateState {
  const { served, failure, now } = info;
  if (served?.isUsers === true) {
    const { issuer, validUntil } = served;
    if (validUntil - now > SOON_MS) return { issuer, validUntil };
    const hint = "Add a renewed certificate to the --certificates directory.";
    return {
      issuer,
      validUntil,
      problem: "The certificate expires soon, and Slipway does not renew it.",
      hint,
    };
  }
  const blocker = orderBlocker(info);
  const found = served === undefined ? {} : { issuer: served.issuer, validUntil: served.validUntil };
  if (served !== undefined && now < served.renewAt) return found;
  if (blocker !== undefined) return { ...found, ...blocker };
  if (failure === undefined || failure.retryAt <= now) return found;
  const { reason = "The certificate could not be ordered.", hint = ACME_DNS_HINT, retryAt } = failure;
  return {
    ...found,
    problem: served === undefined ? reason : `The certificate has not been renewed yet. ${reason}`,
    hint,
    retryAt,
  };
}

function orderBlocker({
  fileProblem,
  isCheckable,
  isOrdering,
  isInUse,
}: HostCertificateFacts): CertificateState | undefined {
  if (isCheckable && isOrdering) {
    if (isInUse) return undefined;
    return {
      problem: "No version is live on this domain.",
      hint: "Slipway orders the certificate after the first deployment.",
    };
  }
  if (fileProblem !== undefined) return { problem: fileProblem, hint: "Replace the file." };
  if (!isCheckable) {
    const hint = `Use a private authority with --acme-server URL, or ${BRING}.`;
    return { problem: "A public certificate authority cannot validate this private host name.", hint };
  }
  return {
    problem: "Automatic certificates are disabled.",
    hint: `Start Slipway with --acme-email ADDRESS, or ${BRING}.`,
  };
}
