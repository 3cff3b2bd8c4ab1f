import { join } from "node:path";

import { readTextLossy } from "../app-files/text-files.ts";
import { IDENTITY_VARIABLES } from "../model/app-identity.ts";
import { RESERVED_VARIABLES, parseEnvFile } from "../model/env-file.ts";

/** The files in which an application lists the variables it needs. The first one that exists is used. */
export const ENV_EXAMPLE_FILES = [".env.example", ".env.sample", ".env.template", ".env.dist"];
const SET_BY_SLIPWAY = [...RESERVED_VARIABLES, ...Object.values(IDENTITY_VARIABLES), "NODE_ENV", "DATA_DIR"];

/** Returns a warning about variables in the example file that are set neither by Slipway nor by the application's own `.env`. */
export function unsetVariablesWarning(directory: string, set: readonly string[]): string | undefined {
  const example = ENV_EXAMPLE_FILES.find((name) => readTextLossy(join(directory, name)) !== "");
  if (example === undefined) return undefined;
  const provided = new Set([...SET_BY_SLIPWAY, ...set, ...envFileVariableNames(join(directory, ".env"))]);
  const unset = [...new Set(envFileVariableNames(join(directory, example)))].filter(
    (name) => !provided.has(name),
  );
  if (unset.length === 0) return undefined;
  return `${example} lists variables that are not set: ${unset.join(", ")}. To set one: env set NAME`;
}

/**
 * Returns the variable names in a file. Example files are never loaded, so they may contain prose or unclosed quotes. In
 * that case, falls back to the lines that look like variables.
 */
export function envFileVariableNames(path: string): readonly string[] {
  const text = readTextLossy(path);
  try {
    return [...parseEnvFile(text).keys()];
  } catch {
    return [...text.matchAll(/^[ \t]*(?:export +)?([A-Z_][A-Z\d_]*)[ \t]*(?:=|$)/gm)].map(
      ([, name = ""]) => name,
    );
  }
}
