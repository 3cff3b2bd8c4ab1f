/** The order of keys and names in the engine: by UTF-16 code units, which is the same on every machine and in the store. */
export function compareCodeUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
