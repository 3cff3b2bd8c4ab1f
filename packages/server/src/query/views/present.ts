/** Asserts that a row that the statement has just read still exists. */
export function present<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error("A row of the store is gone while it is read");
  return value;
}
