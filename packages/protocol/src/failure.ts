/** A terminal failure as it is journaled and shown to callers. `code` is an HTTP-like status (500 by default, 409 for cancel). */
export type Failure = {
  readonly code: number;
  readonly message: string;
  /** Arbitrary pairs. The SDK stores an error's name, stack, cause and own data under keys prefixed with "holdfast.". */
  readonly metadata?: ReadonlyArray<readonly [key: string, value: string]>;
};
