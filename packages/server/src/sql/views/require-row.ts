/** Asserts that a row that the statement has just read still exists. */
export function requireRow<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error("A row was removed from the store while the query was reading it");
  return value;
}
