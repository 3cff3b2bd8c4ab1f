/** Reads the `headers` option of the HTTP client and the in-process client. */
import { isAbsent, isFirstWarning, warnOnConsole } from "./unknown-options.ts";

/** An object, a `Headers` object, a `Map` or a list of name-value pairs. */
export type HeadersOption = Readonly<Record<string, string>> | Iterable<readonly [string, string]>;

/** Returns the headers as an object. Ignores a value of another type, and warns once about it. */
export function headersOption(
  raw: HeadersOption | undefined,
  warn: (message: string) => void = warnOnConsole,
): Readonly<Record<string, string>> | undefined {
  if (isAbsent(raw)) return undefined;
  if (typeof raw === "object") {
    if (!(Symbol.iterator in raw)) return raw;
    const pairs = [...(raw as Iterable<readonly [string, string]>)];
    if (pairs.every((pair) => Array.isArray(pair) && pair.length === 2)) return Object.fromEntries(pairs);
  }
  const message =
    'Ignoring the option "headers". Pass an object, a Headers object, a Map or a list of name-value pairs.';
  if (isFirstWarning(warn, message)) warn(message);
  return undefined;
}
