import { isSea } from "node:sea";
import { fileURLToPath } from "node:url";

/** Command that starts this program again. As a single executable, it is its own runtime. */
export function selfCommand(): { readonly file: string; readonly args: readonly string[] } {
  if (isSea()) return { file: process.execPath, args: [] };
  const program = fileURLToPath(import.meta.resolve("#command"));
  return {
    file: process.execPath,
    // These warnings (a package.json without "type", an experimental feature) do not help a user of `dev`.
    args: [
      // A test may have called the command. The child is no test, and would write over its report.
      ...process.execArgv.filter((word) => !word.startsWith("--test")),
      "--disable-warning=MODULE_TYPELESS_PACKAGE_JSON",
      "--disable-warning=ExperimentalWarning",
      program,
    ],
  };
}
