/** Formats a count with thousands separators, such as "1,048,213". */
export function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}
