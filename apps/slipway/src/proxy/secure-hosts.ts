import { createSecureContext, type SecureContext } from "node:tls";

import { findForHost, type Certificate } from "./certificate.ts";

/** The TLS contexts for all certificates, by host name. */
export class TlsContexts {
  readonly #contexts: ReadonlyMap<string, SecureContext>;

  /** Skips unusable certificates and reports them to `onProblem`. */
  constructor(all: readonly Certificate[], onProblem: (message: string) => void) {
    const contexts = new Map<string, SecureContext>();
    for (const { host, certificate, key } of all) {
      try {
        contexts.set(host.toLowerCase(), createSecureContext({ cert: certificate, key }));
      } catch (error) {
        onProblem(`The certificate for ${host} cannot be used: ${String(error)}`);
      }
    }
    this.#contexts = contexts;
  }

  find(host: string): SecureContext | undefined {
    return findForHost(this.#contexts, host.toLowerCase());
  }
}
