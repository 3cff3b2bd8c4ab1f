/** What visitors get who come to a host name with https. Without a certificate and without a problem, one is being ordered. */
export interface CertificateState {
  /** Who has signed the certificate. */
  readonly issuer?: string;
  /** Ms since the epoch. */
  readonly validUntil?: number;
  /** Why there is none, or why there will soon be none. */
  readonly problem?: string;
  /** What somebody can do about it. */
  readonly hint?: string;
  /** When it is ordered again, ms since the epoch. */
  readonly retryAt?: number;
}

/** The certificates of host names. */
export interface Certificates {
  stateOf(host: string): CertificateState;
  /** What could not be ordered is tried again at once. */
  retry(host: string): void;
  /** Calls the listener with host names whose state has changed. */
  onChange(listener: (hosts: readonly string[]) => void): void;
}
