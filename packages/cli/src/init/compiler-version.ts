/** Checks the version of the project's own TypeScript, which can be older than the one that reads its tsconfig. */
import { createRequire } from "node:module";
import { join } from "node:path";

/** Returns false if no compiler is installed. `minimum` has the form "5.8". */
export function isCompilerOlderThan(minimum: string, directory: string): boolean {
  try {
    const load = createRequire(join(directory, "package.json"));
    const { version } = load("typescript/package.json") as { readonly version: string };
    return version.localeCompare(minimum, "en", { numeric: true }) < 0;
  } catch {
    return false;
  }
}
