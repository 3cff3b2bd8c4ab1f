import { invalidRequest } from "../base/index.ts";

/**
 * Parses a query string. `known` maps each parameter to its allowed values, or to true if any value is allowed. Throws
 * `request-invalid` for anything else, because a misspelled restriction must not be ignored. The error contains no values,
 * because one of them may be a token.
 */
export function parseQueryString<Name extends string>(
  query: string,
  known: Readonly<Record<Name, true | readonly string[]>>,
): Partial<Record<Name, string>> {
  try {
    // URLSearchParams replaces invalid bytes with U+FFFD, which would make different event IDs equal.
    decodeURIComponent(query);
  } catch {
    throw invalidRequest("the query is not valid percent-encoded UTF-8");
  }
  const values: Partial<Record<Name, string>> = {};
  for (const [input, value] of new URLSearchParams(query)) {
    if (!Object.hasOwn(known, input))
      throw invalidRequest(
        `the query has an unknown parameter. This route accepts: ${Object.keys(known).join(", ") || "none"}`,
      );
    const name = input as Name;
    const allowed: true | readonly string[] = known[name];
    if (values[name] !== undefined) throw invalidRequest(`the query parameter "${name}" appears twice`);
    if (allowed !== true && !allowed.includes(value))
      throw invalidRequest(`the query parameter "${name}" must be ${allowed.join(" or ")}`);
    values[name] = value;
  }
  return values;
}
