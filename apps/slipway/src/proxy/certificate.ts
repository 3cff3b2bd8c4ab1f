/** A TLS certificate and its private key, both in PEM format. */
export interface Certificate {
  /** The certificate's host name. May start with "*.", which matches one label. */
  readonly host: string;
  /** The certificate, followed by the intermediate certificates. */
  readonly certificate: string;
  readonly key: string;
}

/** Returns the entry for a host name, or otherwise the entry for its wildcard. */
export function findForHost<Value>(byHost: ReadonlyMap<string, Value>, host: string): Value | undefined {
  return byHost.get(host) ?? byHost.get(host.replace(/^[^.]+/, "*"));
}
