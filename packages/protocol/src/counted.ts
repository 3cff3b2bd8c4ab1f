/** Numbers in sentences. */

/** "1,200" */
export function numberText(count: number): string {
  return String(count).replace(/\B(?=(?:\d{3})+$)/g, ",");
}

/** "1 call", "1,200 calls". The words may go on with a verb: `counted(n, "call waits", "calls wait")`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${numberText(count)} ${count === 1 ? one : many}`;
}
