/** The URL option that sets the timeout for storing an entry, which every backend accepts. */

/** Options are spelled with an underscore for the databases, and with a hyphen for NATS. Each backend accepts both. */
export const APPEND_TIMEOUT_OPTIONS: readonly string[] = ["append_timeout", "append-timeout"];
const SECONDS_MAX = 3_600;

/** Returns the timeout in milliseconds, or undefined for the backend's default. Throws if the value is invalid. */
export function parseAppendTimeout(options: URLSearchParams): number | undefined {
  const [first, second] = [...options].filter(([name]) => APPEND_TIMEOUT_OPTIONS.includes(name));
  if (first === undefined) return undefined;
  const [name, value] = first;
  if (second !== undefined) throw new Error(`the option "${name}" is set twice. Remove one of the values`);
  if (!/^[1-9]\d*$/.test(value) || Number(value) > SECONDS_MAX)
    throw new Error(`the option "${name}" must be a whole number of seconds from 1 to ${SECONDS_MAX}`);
  return 1_000 * Number(value);
}
