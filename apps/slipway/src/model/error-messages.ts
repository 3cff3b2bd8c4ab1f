/** Formats errors for users. A failed `fetch` or connection has its real reason only in `cause` or `errors`. */

const CAUSES_MAX = 8;
/** The maximum number of characters per cause. */
const CAUSE_LENGTH_MAX = 300;

/** Returns the message of an error without its causes, or the string form of any other thrown value. */
export function messageWithoutCauses(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the message of an error, followed by the causes that the message does not mention. */
export function errorSummary(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { message } = error;
  const causes: string[] = [];
  // A Set iterator visits items that are added during the loop, and visits each only once, so the loop terminates even if
  // the causes form a cycle.
  const chain = new Set([error]);
  for (const link of chain) {
    const inner: unknown[] = [
      ...(link instanceof AggregateError ? (link.errors as unknown[]) : []),
      link.cause,
    ];
    for (const cause of inner) {
      if (causes.length === CAUSES_MAX) break;
      if (cause instanceof Error) chain.add(cause);
      const text = formatCause(cause).slice(0, CAUSE_LENGTH_MAX).toWellFormed();
      if (![message, ...causes].some((known) => known.includes(text))) causes.push(text);
    }
  }
  if (causes.length === 0) return message;
  return message === "" ? causes.join("; ") : `${message} (cause: ${causes.join("; ")})`;
}

/**
 * Returns a cause's message and error code. Other fields and non-Error objects are omitted, because they often contain a
 * request and its credentials.
 */
function formatCause(cause: unknown): string {
  if (!(cause instanceof Error)) return typeof cause === "string" ? cause : "";
  const { message, code } = cause as NodeJS.ErrnoException;
  return typeof code === "string" && message !== "" && !message.includes(code)
    ? `${message} [${code}]`
    : message;
}
