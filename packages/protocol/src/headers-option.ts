/** Reads the `headers` option of the HTTP client and the in-process client. */
import { isAbsent, isFirstWarning, warnOnConsole } from "./unknown-options.ts";

/**
 * Ignores anything but a plain object, and warns once about it. A `Headers` object is not converted, because a program that
 * passes the one of its own request would start to forward that request's content length, cookies and idempotency key.
 */
export function headersOption(
  raw: Readonly<Record<string, string>> | undefined,
  warn: (message: string) => void = warnOnConsole,
): Readonly<Record<string, string>> | undefined {
  if (isAbsent(raw)) return undefined;
  if (typeof raw === "object" && !(Symbol.iterator in raw)) return raw;
  const message = 'Ignoring the option "headers". Pass a plain object, such as { "x-tenant": "acme" }.';
  if (isFirstWarning(warn, message)) warn(message);
  return undefined;
}
