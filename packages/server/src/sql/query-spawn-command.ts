import { fileURLToPath } from "node:url";

/** The subcommand that starts the `holdfast` executable as a query process. */
export const QUERY_PROCESS_COMMAND = "query-process";

export type SqlProcessSpawnSpec = { readonly file: string; readonly args: readonly string[] };

/**
 * Returns the command that starts a query process on the same runtime. A single executable application runs itself with a
 * subcommand.
 */
export function sqlProcessCommand(): SqlProcessSpawnSpec {
  // Bun and Deno do not have the `node:sea` module.
  if (process.getBuiltinModule("node:sea")?.isSea() === true)
    return { file: process.execPath, args: [QUERY_PROCESS_COMMAND] };
  return { file: process.execPath, args: ["--disable-warning=ExperimentalWarning", programFile()] };
}

function programFile(): string {
  try {
    return fileURLToPath(import.meta.resolve("#query-process"));
  } catch (cause) {
    throw new Error(
      "The server cannot run from an application bundle, because SQL queries run in a separate process. " +
        'Exclude the package from the bundle: use --external:holdfast in esbuild, or serverExternalPackages: ["holdfast"] in Next.js',
      { cause },
    );
  }
}
