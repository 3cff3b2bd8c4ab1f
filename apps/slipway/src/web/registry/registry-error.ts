/** An error in the format of the OCI distribution specification. Clients show its message to the user. */
export class RegistryError extends Error {
  override readonly name = "RegistryError";
  readonly status: number;
  readonly code: string;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, code: string, message: string, headers: RegistryError["headers"] = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.headers = headers;
  }
}

export function digestMismatch(expected: string, actual: string): RegistryError {
  const message = `Digest mismatch: expected ${expected}, received ${actual}.`;
  return new RegistryError(400, "DIGEST_INVALID", message);
}
