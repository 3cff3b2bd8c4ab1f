import { createSecureContext, type SecureContext } from "node:tls";

import { findForHost, type Certificate } from "./certificate.ts";

/** The certificates by host name, as TLS needs them. */
export class SecureHosts {
  readonly #contexts: ReadonlyMap<string, SecureContext>;

  /** What cannot be used is left out, and `onProblem` is told. */
  constructor(all: readonly Certificate[], onProblem: (message: string) => void) {
    const contexts = new Map<string, SecureContext>();
    for (const { host, certificate, key } of all) {
      try {
        contexts.set(host.toLowerCase(), createSecureContext({ cert: certificate, key }));
      } catch (error) {
        onProblem(`The certificate of ${host} cannot be used: ${String(error)}`);
      }
    }
    this.#contexts = contexts;
  }

  find(host: string): SecureContext | undefined {
    return findForHost(this.#contexts, host.toLowerCase());
  }
}
