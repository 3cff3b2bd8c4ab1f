/**
 * Formats errors together with their causes. Many errors, such as those from `fetch`, give the reason only in `cause` or
 * `errors`. For example, connecting to a host name with two addresses fails with an AggregateError that has no message at
 * all.
 */

const CAUSES_MAX = 8;
/** The maximum length of each cause, in characters. */
const CAUSE_LENGTH_MAX = 300;

/** Returns the message of an error without its causes, or the string form of any other thrown value. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the message of an error with its causes, or the string form of any other thrown value. */
export function describeError(error: unknown): string {
  return error instanceof Error ? appendCauses(error.message, error) : String(error);
}

/** Labels the JSON of an object that was used as an error. `redactMessage` hides what follows the label. */
export function labelThrownObject(json: string): string {
  return `non-Error object: ${json}`;
}

/** Returns `message`, followed by any causes of the error that it does not already mention. */
export function appendCauses(message: string, error: object): string {
  const causes = formatCauses(message, error);
  if (causes === undefined) return message;
  return message === "" ? causes : `${message} (cause: ${causes})`;
}

/**
 * Returns the causes that `message` does not mention, outermost first. Never throws, whatever user code has put in the
 * error.
 */
export function formatCauses(message: string, error: object): string | undefined {
  const texts: string[] = [];
  // Iterating a Set also visits items added during the loop, each only once. That matters because an error may be its own
  // cause.
  const found = new Set<unknown>([error]);
  for (const each of found) {
    try {
      const text = each === error ? "" : formatCause(each).slice(0, CAUSE_LENGTH_MAX).toWellFormed();
      if (![message, ...texts].some((earlier) => earlier.includes(text))) texts.push(text);
      for (const inner of innerErrors(each)) if (found.size <= CAUSES_MAX) found.add(inner);
    } catch {
      // A getter threw, or the value cannot be converted to a string. The other causes are still useful.
    }
  }
  return texts.length === 0 ? undefined : texts.join("; ");
}

function innerErrors(error: unknown): readonly unknown[] {
  if (typeof error !== "object" || error === null) return [];
  const { cause, errors } = error as { readonly cause?: unknown; readonly errors?: unknown };
  // Skip plain objects in `errors`. Validators put them there, and they contain the rejected values.
  const listed = Array.isArray(errors) ? (errors as readonly unknown[]).slice(0, CAUSES_MAX) : [];
  const all = error instanceof AggregateError ? listed : listed.filter((each) => each instanceof Error);
  return [...all, cause].filter((each) => each !== undefined && each !== null);
}

/**
 * Formats one cause. Only an error's message and code are shown, because its other fields often hold a request with
 * credentials.
 */
function formatCause(cause: unknown): string {
  if (typeof cause !== "object" || cause === null) return String(cause);
  const { message, code, status } = cause as Readonly<Record<string, unknown>>;
  if (typeof message !== "string") {
    const json = JSON.stringify(cause);
    // A `Response` serializes as "{}" because it has no own properties, so show its status instead.
    return json === "{}" && typeof status === "number" ? `status ${status}` : labelThrownObject(json);
  }
  const isCodeNew = typeof code === "string" && message !== "" && !message.includes(code);
  return isCodeNew ? `${message} [${code}]` : message;
}
