export interface ObjectFacts {
  readonly bytes: number;
  /** In hexadecimal digits. */
  readonly sha256: string;
}

/**
 * Where uploads arrive. A client puts an object there by itself, with an address that it was given for that. Whoever tells Slipway that
 * it has arrived may do so late, twice or never.
 */
export interface ObjectStore {
  /** Address to which anybody can PUT the object until `expiresAt`. `api` is the address at which the client reaches Slipway. */
  addressFor(key: string, options: { readonly expiresAt: number; readonly api: string }): string;
  /** What has arrived. Undefined as long as it is not complete. */
  find(key: string): Promise<ObjectFacts | undefined>;
  /** Writes the object into a new file. */
  fetch(key: string, file: string): Promise<void>;
  /** Doing it again changes nothing. */
  delete(key: string): Promise<void>;
}
