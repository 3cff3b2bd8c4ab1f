import { escapeLine } from "@holdfast/ui/text";

import type { CertificateState } from "../model/interfaces/certificates.ts";
import { formatRelative } from "./format-time.ts";

/** Returns one line for each host name with a certificate problem, giving the cause and what happens next. */
export function certificateProblemLines(
  domains: readonly { readonly host: string; readonly certificate?: CertificateState }[],
  now: number,
): readonly string[] {
  return domains.flatMap(({ host, certificate }) => {
    if (certificate?.problem === undefined) return [];
    const { problem, hint = "", retryAt } = certificate;
    const retry = retryAt === undefined ? "" : ` Next attempt: ${formatRelative(retryAt, now)}.`;
    return [escapeLine(`${host}: ${problem} ${hint}${retry}`)];
  });
}
