import type { CertificateState } from "../../model/interfaces/certificates.ts";

const DAY_MS = 86_400_000;
/** Programs that renew certificates do so earlier. */
const SOON_MS = 14 * DAY_MS;
const BRING = "bring one with --certificates DIR";

/** A certificate that visitors get. */
export interface ServedCertificate {
  readonly issuer: string;
  /** Ms since the epoch. */
  readonly validUntil: number;
  /** The user has brought it. It is never renewed here. */
  readonly isUsers: boolean;
}

/** Orders that failed, one after the other. */
export interface OrderFailure {
  readonly count: number;
  /** Ms since the epoch. */
  readonly retryAt: number;
  /** Of the last one. */
  readonly reason?: string;
}

export interface CertificateFacts {
  readonly served: ServedCertificate | undefined;
  readonly failure: OrderFailure | undefined;
  /** Why the user's own certificate for it is not used. */
  readonly fileProblem: string | undefined;
  /** An authority could ask the host name. */
  readonly isPublic: boolean;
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
  const found = served === undefined ? {} : { issuer: served.issuer, validUntil: served.validUntil };
  if (failure !== undefined && failure.retryAt > now) {
    const problem = failure.reason ?? "It could not be ordered.";
    const hint = "Its DNS entry has to lead to this machine, and everybody has to reach port 80 there.";
    return { ...found, problem, hint, retryAt: failure.retryAt };
  }
  return served === undefined ? missing(facts) : found;
}

function missing({ fileProblem, isPublic, isOrdering, isInUse }: CertificateFacts): CertificateState {
  if (isPublic && isOrdering) {
    if (isInUse) return {};
    return { problem: "Nothing is live there.", hint: "It is ordered with the first deployment." };
  }
  if (fileProblem !== undefined) return { problem: fileProblem, hint: "Replace it there." };
  if (!isPublic)
    return { problem: "No authority can check this name: it is not public.", hint: `You can ${BRING}.` };
  return { problem: "Slipway orders none.", hint: `Start it with --acme-email ADDRESS, or ${BRING}.` };
}
