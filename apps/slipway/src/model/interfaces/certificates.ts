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

/** Manages the certificates of host names. */
export interface Certificates {
  stateOf(host: string): CertificateState;
  /** Immediately retries a failed order. */
  retry(host: string): void;
  /** Calls the listener with host names whose state has changed. */
  onChange(listener: (hosts: readonly string[]) => void): void;
}
