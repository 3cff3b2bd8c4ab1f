/** Explains why a TLS connection failed, based on Node's error codes. */

export type TlsFault = {
  /** The peer's problem, as a sentence fragment. */
  readonly reason: string;
  readonly hint: string;
};

const UNKNOWN_AUTHORITY: TlsFault = {
  reason: "its certificate comes from an authority that is not trusted here",
  hint: "If the authority is your own, start this program with NODE_EXTRA_CA_CERTS=FILE, the authority's certificate in PEM.",
};

const faults: Readonly<Record<string, TlsFault>> = {
  CERT_HAS_EXPIRED: { reason: "its certificate has expired", hint: "Renew the certificate there." },
  CERT_NOT_YET_VALID: {
    reason: "its certificate is not valid yet",
    hint: "Compare the clocks of the two machines.",
  },
  ERR_TLS_CERT_ALTNAME_INVALID: {
    reason: "its certificate is for other names",
    hint: "Use a name that the certificate has, or get one for this name.",
  },
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_AUTHORITY,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_AUTHORITY,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: {
    ...UNKNOWN_AUTHORITY,
    hint: `${UNKNOWN_AUTHORITY.hint} Otherwise the file of the server's certificate lacks those that lead to the authority.`,
  },
  EPROTO: {
    reason: "it does not speak TLS, or no version that this program accepts",
    hint: "If it has no certificate, write http:// instead of https://.",
  },
};

/** Returns the explanation for a Node error code, or undefined if it is not a known TLS error. */
export function tlsFault(code: unknown): TlsFault | undefined {
  return typeof code === "string" && Object.hasOwn(faults, code) ? faults[code] : undefined;
}
