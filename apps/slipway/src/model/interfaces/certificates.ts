/**
 * The state of a host name's TLS certificate. If neither the certificate fields nor `problem` is set, a certificate is being
 * ordered.
 */
export interface CertificateState {
  readonly issuer?: string;
  /** The expiry time, in epoch milliseconds. */
  readonly validUntil?: number;
  /** The reason why the certificate is missing or is about to become unavailable. */
  readonly problem?: string;
  /** The suggested fix for `problem`. */
  readonly hint?: string;
  /** The time of the next order attempt, in epoch milliseconds. */
  readonly retryAt?: number;
}

export interface TlsCertificateManager {
  stateOf(host: string): CertificateState;
  retry(host: string): void;
  onChange(listener: (hosts: readonly string[]) => void): void;
}
