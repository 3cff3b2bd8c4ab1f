export interface ObjectFacts {
  readonly bytes: number;
  /** In hexadecimal digits. */
  readonly sha256: string;
}

export interface AddressOptions {
  /** What was announced. A store may refuse every other size. */
  readonly bytes: number;
  readonly expiresAt: number;
  /** The address at which the client reaches Slipway. */
  readonly api: string;
}

/**
 * Where uploads arrive. A client puts an object there by itself, with an address that it was given for that. Whoever tells Slipway that
 * it has arrived may do so early, late, twice or never. Every method may throw `StoreUnavailableError`.
 */
export interface ObjectStore {
  /** Address to which anybody can PUT the object until `expiresAt`, without any header. */
  addressFor(key: string, options: AddressOptions): Promise<string>;
  /** False as long as it is not complete. */
  has(key: string): Promise<boolean>;
  /** Writes the object into a new file, and says what it has written. Of several with one key it is any, whole. */
  fetch(key: string, file: string): Promise<ObjectFacts>;
  /** Doing it again changes nothing. */
  delete(key: string): Promise<void>;
}
