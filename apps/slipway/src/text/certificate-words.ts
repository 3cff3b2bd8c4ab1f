import { shownLine } from "@holdfast/ui/text";

import type { CertificateState } from "../model/interfaces/certificates.ts";
import { formatWhen } from "./elapsed.ts";

/** A line for each host name whose certificate is missing, or will be: why, and what happens next. */
export function certificateProblems(
  domains: readonly { readonly host: string; readonly certificate?: CertificateState }[],
  now: number,
): readonly string[] {
  return domains.flatMap(({ host, certificate }) => {
    if (certificate?.problem === undefined) return [];
    const { problem, hint = "", retryAt } = certificate;
    const retry = retryAt === undefined ? "" : ` It is ordered again ${formatWhen(retryAt, now)}.`;
    return [shownLine(`${host}: ${problem} ${hint}${retry}`)];
  });
}
