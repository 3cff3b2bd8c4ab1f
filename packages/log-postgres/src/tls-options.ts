/**
 * Interprets the TLS options of a URL instead of the driver. The driver cannot keep using a file that is being replaced, and it
 * warns that a later version will stop verifying the certificate with `sslmode=require`.
 */

import { type ConnectionOptions, getCACertificates } from "node:tls";

/** If the URL had any of these, the driver would ignore the `ssl` option of its constructor. */
export const POSTGRES_TLS_OPTIONS = ["ssl", "sslmode", "sslrootcert", "sslcert", "sslkey", "sslnegotiation"];

export type PostgresTls = {
  /** The `ssl` option of the driver, without the files. False disables TLS. */
  readonly tls: ConnectionOptions | false;
  readonly paths: { readonly ca?: string; readonly cert?: string; readonly key?: string };
};

/** Returns undefined if the URL has neither a mode nor a file. The driver then uses the option `ssl` or PGSSLMODE. */
export function parsePostgresTls(options: URLSearchParams): PostgresTls | undefined {
  // As in the driver, the last value of an option applies, and an empty value counts as absent.
  const {
    sslmode: mode,
    sslrootcert: ca,
    sslcert: cert,
    sslkey: key,
    uselibpqcompat,
  } = Object.fromEntries(options);
  if (![mode, ca, cert, key].some(Boolean)) return undefined;
  const paths = { ...(cert ? { cert } : {}), ...(key ? { key } : {}) };
  if (ca === "system") {
    if (mode === "disable" || mode === "no-verify")
      throw new Error(`sslrootcert=system has no effect with sslmode=${mode}: use sslmode=verify-full`);
    return { tls: { ca: [...getCACertificates("system"), ...getCACertificates("default")] }, paths };
  }
  if (mode === "disable") return { tls: false, paths: {} };
  const isLibpq = uselibpqcompat === "true";
  if (isLibpq ? mode === "prefer" || (mode === "require" && !ca) : mode === "no-verify")
    return { tls: { rejectUnauthorized: false }, paths };
  const ignoresHostName = isLibpq && (mode === "require" || mode === "verify-ca");
  // Public authorities issue certificates to everyone, so they prove nothing without the host name.
  if (ignoresHostName && !ca) throw new Error("sslmode=verify-ca requires sslrootcert=FILE");
  return {
    tls: ignoresHostName ? { checkServerIdentity: () => undefined } : {},
    paths: { ...paths, ...(ca ? { ca } : {}) },
  };
}
