import { isSea } from "node:sea";
import { fileURLToPath } from "node:url";

/**
 * Returns the command that starts another instance of the CLI. The single executable includes Node, so it needs no script
 * argument.
 */
export function cliSpawnCommand(): { readonly file: string; readonly args: readonly string[] } {
  if (isSea()) return { file: process.execPath, args: [] };
  const program = fileURLToPath(import.meta.resolve("#command"));
  return {
    file: process.execPath,
    // These warnings (a package.json without "type", an experimental feature) do not help a user of `dev`.
    args: [
      // The command may be running inside a test. Drop the test flags, or the child's output would corrupt the test report.
      ...process.execArgv.filter((word) => !word.startsWith("--test")),
      "--disable-warning=MODULE_TYPELESS_PACKAGE_JSON",
      "--disable-warning=ExperimentalWarning",
      program,
    ],
  };
}
