/** A certificate for TLS, with its private key. Both as PEM. */
export interface Certificate {
  /** The host name that it is for. May begin with "*.", which stands for one label. */
  readonly host: string;
  /** With those of the authorities in between. */
  readonly certificate: string;
  readonly key: string;
}

/** What is kept for a host name, or else for all of its neighbours. */
export function findForHost<Value>(byHost: ReadonlyMap<string, Value>, host: string): Value | undefined {
  return byHost.get(host) ?? byHost.get(host.replace(/^[^.]+/, "*"));
}
