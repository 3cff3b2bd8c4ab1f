/**
 * The reason why a peer's bytes were rejected. The names are stable, because tests, logs and the `protocol-violation` error
 * contain them.
 */
export type ProtocolErrorReason =
  | "truncated"
  | "number-too-long"
  | "number-out-of-range"
  | "text-invalid"
  | "wire-type-invalid"
  | "field-number-invalid"
  | "field-missing"
  | "value-invalid"
  | "message-type-unknown"
  | "frame-header-invalid"
  | "frame-too-large";

/**
 * The peer sent bytes that are not a valid protocol message. This makes the session unusable, or the whole connection if a
 * frame is malformed.
 */
export class ProtocolError extends Error {
  override readonly name: string = "ProtocolError";
  readonly code = "protocol-violation";
  readonly reason: ProtocolErrorReason;

  constructor(reason: ProtocolErrorReason, message: string) {
    super(message);
    this.reason = reason;
  }
}
