/** Reads `.env` files for the process that runs the user's code. The variables never configure the CLI or its engine. */
import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";

import { errorMessage } from "@holdfast/protocol";

import { listOption } from "../command.ts";
import type { CliEnv } from "../process-environment.ts";

/**
 * Node looks for `--env-file` even among a script's arguments, and exits before the CLI starts if that file is missing. Node
 * ignores the alias.
 */
export const envFileOption: ReturnType<typeof listOption> = {
  ...listOption("FILE", "read variables for your code; use the alias if the file may be missing"),
  alias: "optional-env-file",
};

/** Adds the variables of the files that exist. A later file overrides an earlier one, and `variables` overrides all files. */
export function withEnvFiles(
  variables: CliEnv["variables"],
  files: readonly string[],
  onWarning: (message: string) => void,
): CliEnv["variables"] {
  const fromFiles = {};
  for (const file of files) {
    try {
      Object.assign(fromFiles, parseEnv(readText(file)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        onWarning(`${file} is ignored, because it cannot be read: ${errorMessage(error)}`);
    }
  }
  return { ...fromFiles, ...variables };
}

/** Windows PowerShell writes UTF-16. The decoder removes the byte order mark. */
function readText(file: string): string {
  const bytes = readFileSync(file);
  const text = new TextDecoder(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8").decode(bytes);
  // A process cannot be started with a null character in its environment.
  if (text.includes("\0")) throw new Error("it is not a text file");
  return text;
}
