// Deduplicates type errors. Each project compiles the sources of the packages that it imports, so several projects can
// report the same error.

/** Returns each error once, with its indented explanation. `reports` maps each project to the compiler's output. */
export function distinctErrors(reports: ReadonlyMap<string, string>): string[] {
  const byPlace = new Map<string, string>();
  for (const [project, report] of reports) {
    for (const error of report.trimEnd().split(/\n(?=\S)/)) {
      // Deduplicate by location and code. The wording can differ between projects, because union members are listed in the
      // order in which the compiler encountered them.
      const place = /^\S+\(\d+,\d+\): error TS\d+/.exec(error)?.[0];
      const text =
        place === undefined ? `${project}: ${error || "the compiler exited without output"}` : error;
      if (!byPlace.has(place ?? text)) byPlace.set(place ?? text, text);
    }
  }
  return [...byPlace.values()];
}
