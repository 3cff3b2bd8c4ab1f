/**
 * Assertions that stay enabled in production. A failed assertion indicates a bug in the engine, never bad input. The
 * partition then stops, because continuing from an unexpected state could corrupt data.
 */
export class AssertionFailedError extends Error {
  override readonly name = "AssertionFailedError";
}

export function assert(condition: boolean, what: string): asserts condition {
  if (!condition) throw new AssertionFailedError(what);
}

/** Asserts that the value is defined, and returns it. `why` explains why the value must be defined. */
export function must<T>(value: T | undefined, why: string): T {
  if (value === undefined) throw new AssertionFailedError(why);
  return value;
}

export function assertNever(value: never, what: string): never {
  throw new AssertionFailedError(`${what}: ${JSON.stringify(value)}`);
}
