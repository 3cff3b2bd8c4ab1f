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
  const fromFiles: Record<string, string> = {};
  for (const file of files) {
    try {
      const text = readText(file);
      const parsed = parseEnv(text);
      Object.assign(fromFiles, parsed);
      for (const line of findInvalidLines(text, Object.values(parsed).join("\n")))
        onWarning(`${file}:${line}: This line does not have the form NAME=value.`);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT")
        onWarning(`${file} is ignored, because it cannot be read: ${errorMessage(error)}`);
    }
  }
  const all = { ...fromFiles, ...variables };
  // The warnings omit the values, which can be secrets.
  for (const [name, value] of Object.entries(fromFiles)) {
    if (name in variables) continue;
    if (value.includes("\uFFFD")) onWarning(`${name} has invalid characters. Save its env file as UTF-8.`);
    if (needsExpansion(value, all))
      onWarning(
        `${name} is used as written, because $NAME, \${NAME} and \\$ are not expanded in env files. ` +
          "Write out the value, or set the variable in your shell.",
      );
  }
  return all;
}

/** Next.js and Vite expand such values, but Node does not. Any other `$` is probably part of a password. */
function needsExpansion(value: string, variables: CliEnv["variables"]): boolean {
  return (
    /\$\{\w|\\\$/.test(value) || [...value.matchAll(/\$(\w+)/g)].some(([, name = ""]) => name in variables)
  );
}

/** Returns the numbers of the lines that are not an assignment, a comment or part of a multiline value. */
function findInvalidLines(text: string, values: string): readonly number[] {
  return text.split("\n").flatMap((line, index) => {
    const isValid =
      /^\s*(#|$|(export\s+)?[\w.-]+\s*=)/.test(line) || values.includes(`\n${line.replace(/["'`\\].*/, "")}`);
    return isValid ? [] : [index + 1];
  });
}

/** Windows PowerShell writes UTF-16. The decoder removes the byte order mark. */
function readText(file: string): string {
  const bytes = readFileSync(file);
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)] ?? "utf-8";
  const text = new TextDecoder(encoding).decode(bytes);
  // A process cannot be started with a null character in its environment.
  if (text.includes("\0")) throw new Error("it is not a text file in UTF-8");
  // If only spaces follow the equals sign, Node's parser uses the next line as the value.
  return text.replace(/\r\n?/g, "\n").replace(/=[ \t]+$/gm, "=");
}
