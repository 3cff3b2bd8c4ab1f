/** Parses the options for the password file and the timeout, which the URLs of all databases have in common. */

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000 };
const TIMER_MS_MAX = 2 ** 31 - 1;
const PASSWORD_FILE_OPTION = /^password[-_]?file$/i;
const TIMEOUT_OPTION = /^(connect[-_]?)?timeout$/i;

export function isDatabaseLoginOption(name: string): boolean {
  return PASSWORD_FILE_OPTION.test(name) || TIMEOUT_OPTION.test(name);
}

export function passwordFileOption(options: URLSearchParams): string | undefined {
  return [...options].find(([name]) => PASSWORD_FILE_OPTION.test(name))?.[1];
}

/**
 * Ignores an invalid value, because release 0.5 accepted any value. Also ignores zero, which means no limit in other clients,
 * because a frozen host would then prevent a failover.
 */
export function connectTimeoutOptionMs(options: URLSearchParams): number | undefined {
  const [name, value = ""] = [...options].find(([each]) => TIMEOUT_OPTION.test(each)) ?? [];
  const defaultUnit = name === "connectTimeout" ? "ms" : "s";
  const [, amount, unit = defaultUnit] = /^(\d+(?:\.\d+)?)(ms|s|m)?$/.exec(value) ?? [];
  const ms = Number(amount) * (UNIT_MS[unit] ?? 0);
  return ms > 0 ? Math.min(ms, TIMER_MS_MAX) : undefined;
}
