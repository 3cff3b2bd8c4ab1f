/** The cause of a step's result also says how many executions of the step had failed before, by its own retries. */

const HANDLER = "handler";

export function stepCause(failures: number): string {
  return failures === 0 ? HANDLER : `${HANDLER}:${failures}`;
}

/** Undefined if no handler has proposed the result. */
export function failuresIn(cause: string): number | undefined {
  if (cause === HANDLER) return 0;
  return cause.startsWith(`${HANDLER}:`) ? Number(cause.slice(HANDLER.length + 1)) : undefined;
}
