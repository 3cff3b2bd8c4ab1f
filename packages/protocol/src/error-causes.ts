/**
 * Many errors say why only in their `cause`, as that of `fetch` does, or in their `errors`: a connection to a name with two addresses fails
 * with an AggregateError that has no message at all.
 */

const CAUSES_MAX = 8;
/** Characters of each cause. */
const CAUSE_LENGTH_MAX = 300;

/** The message of an error with its causes, or the text of anything else that was thrown. */
export function reasonOf(error: unknown): string {
  return error instanceof Error ? withCauses(error.message, error) : String(error);
}

/** `message`, and behind it the causes of the error that it does not name yet. */
export function withCauses(message: string, error: object): string {
  const causes = causesOf(message, error);
  if (causes === undefined) return message;
  return message === "" ? causes : `${message} (cause: ${causes})`;
}

/** The causes that `message` does not name, from the outside in. It never throws, whatever user code has put there. */
export function causesOf(message: string, error: object): string | undefined {
  const texts: string[] = [];
  // A Set visits what is added meanwhile, and each once: an error may be its own cause.
  const found = new Set<unknown>([error]);
  for (const each of found) {
    try {
      const text = each === error ? "" : textOf(each).slice(0, CAUSE_LENGTH_MAX).toWellFormed();
      if (![message, ...texts].some((said) => said.includes(text))) texts.push(text);
      for (const inner of innerOf(each)) if (found.size <= CAUSES_MAX) found.add(inner);
    } catch {
      // A getter has thrown, or the value has no text. The other causes still help.
    }
  }
  return texts.length === 0 ? undefined : texts.join("; ");
}

function innerOf(error: unknown): readonly unknown[] {
  if (typeof error !== "object" || error === null) return [];
  const { cause, errors } = error as { readonly cause?: unknown; readonly errors?: unknown };
  // Validators list plain objects under that name, with the values that they refused.
  const listed = Array.isArray(errors) ? (errors as readonly unknown[]).slice(0, CAUSES_MAX) : [];
  const all = error instanceof AggregateError ? listed : listed.filter((each) => each instanceof Error);
  return [...all, cause].filter((each) => each !== undefined && each !== null);
}

/** Of an error only message and code are shown: its other fields often hold a request with its credentials. */
function textOf(cause: unknown): string {
  if (typeof cause !== "object" || cause === null) return String(cause);
  const { message, code, status } = cause as Readonly<Record<string, unknown>>;
  if (typeof message !== "string") {
    const json = JSON.stringify(cause);
    // A Response has no fields of its own.
    return json === "{}" && typeof status === "number" ? `status ${status}` : json;
  }
  const isCodeNew = typeof code === "string" && message !== "" && !message.includes(code);
  return isCodeNew ? `${message} [${code}]` : message;
}
