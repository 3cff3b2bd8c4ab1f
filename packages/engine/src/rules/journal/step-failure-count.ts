/**
 * Encodes and decodes the `cause` of a step result. The cause includes the number of earlier executions that failed and were
 * retried under the step's own `retry` policy. Failures that ended an attempt are not counted.
 */

const HANDLER = "handler";

export function encodeStepFailures(failures: number): string {
  return failures === 0 ? HANDLER : `${HANDLER}:${failures}`;
}

/** Returns the number of failed executions, or undefined if the result did not come from a handler. */
export function parseStepFailures(cause: string): number | undefined {
  if (cause === HANDLER) return 0;
  return cause.startsWith(`${HANDLER}:`) ? Number(cause.slice(HANDLER.length + 1)) : undefined;
}
