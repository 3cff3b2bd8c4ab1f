import type { CertificateState } from "../../model/interfaces/certificates.ts";
import type { OrderFailure } from "./order-failures.ts";

const DAY_MS = 86_400_000;
/** Programs that renew certificates do so earlier. */
const SOON_MS = 14 * DAY_MS;
const BRING = "bring one with --certificates DIR";
export const DNS_HINT =
  "Its DNS entry has to lead to this machine, and the authority has to reach port 80 there.";

/** A certificate that visitors get. */
export interface ServedCertificate {
  readonly issuer: string;
  /** Ms since the epoch. */
  readonly validUntil: number;
  /** From when on an ordered one is renewed, ms since the epoch. */
  readonly renewAt: number;
  /** The user has brought it. It is never renewed here. */
  readonly isUsers: boolean;
}

export interface CertificateFacts {
  readonly served: ServedCertificate | undefined;
  readonly failure: OrderFailure | undefined;
  /** Why the user's own certificate for it is not used. */
  readonly fileProblem: string | undefined;
  /** The authority could ask the host name. */
  readonly isCheckable: boolean;
  /** There is an authority to ask. */
  readonly isOrdering: boolean;
  /** The host name leads to a deployment. */
  readonly isInUse: boolean;
  readonly now: number;
}

/** What is to be said about the certificate of a host name. */
export function certificateState(facts: CertificateFacts): CertificateState {
  const { served, failure, now } = facts;
  if (served?.isUsers === true) {
    const { issuer, validUntil } = served;
    if (validUntil - now > SOON_MS) return { issuer, validUntil };
    const hint = "Put its successor into the folder of --certificates.";
    return { issuer, validUntil, problem: "It expires soon, and Slipway does not renew it.", hint };
  }
  const obstacle = obstacleOf(facts);
  const found = served === undefined ? {} : { issuer: served.issuer, validUntil: served.validUntil };
  if (served !== undefined && now < served.renewAt) return found;
  if (obstacle !== undefined) return { ...found, ...obstacle };
  if (failure === undefined || failure.retryAt <= now) return found;
  const { reason = "It could not be ordered.", hint = DNS_HINT, retryAt } = failure;
  return {
    ...found,
    problem: served === undefined ? reason : `It is not renewed yet. ${reason}`,
    hint,
    retryAt,
  };
}

/** Why none is ordered. */
function obstacleOf({
  fileProblem,
  isCheckable,
  isOrdering,
  isInUse,
}: CertificateFacts): CertificateState | undefined {
  if (isCheckable && isOrdering) {
    if (isInUse) return undefined;
    return { problem: "Nothing is live there.", hint: "It is ordered with the first deployment." };
  }
  if (fileProblem !== undefined) return { problem: fileProblem, hint: "Replace it there." };
  if (!isCheckable) {
    const hint = `Name an authority of your own with --acme-server URL, or ${BRING}.`;
    return { problem: "No public authority can check this name: it is not public.", hint };
  }
  return { problem: "Slipway orders none.", hint: `Start it with --acme-email ADDRESS, or ${BRING}.` };
}
