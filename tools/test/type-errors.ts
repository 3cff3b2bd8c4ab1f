// Each project compiles the sources of the packages that it imports, so several of them report the same error.

/** `reports`: what the compiler printed, by project. Returns each error once, with the indented lines that explain it. */
export function distinctErrors(reports: ReadonlyMap<string, string>): string[] {
  const byPlace = new Map<string, string>();
  for (const [project, report] of reports) {
    for (const error of report.trimEnd().split(/\n(?=\S)/)) {
      // Projects word one error differently: the members of a union come in the order in which the compiler met them.
      const place = /^\S+\(\d+,\d+\): error TS\d+/.exec(error)?.[0];
      const text =
        place === undefined ? `${project}: ${error || "the compiler ended without a word"}` : error;
      if (!byPlace.has(place ?? text)) byPlace.set(place ?? text, text);
    }
  }
  return [...byPlace.values()];
}
