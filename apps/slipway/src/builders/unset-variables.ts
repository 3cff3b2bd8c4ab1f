import { join } from "node:path";

import { skimText } from "../app-files/text-files.ts";
import { OWN_VARIABLES, parseEnvFile } from "../model/env-file.ts";

/** Files in which an application says which variables it needs. The first that exists counts. */
export const EXAMPLES = [".env.example", ".env.sample", ".env.template", ".env.dist"];
const GIVEN_BY_SLIPWAY = [...OWN_VARIABLES, "NODE_ENV", "DATA_DIR"];

/** Names the variables of the application's example file that it gets neither from Slipway nor from a `.env` of its own. */
export function unsetVariablesWarning(directory: string, set: readonly string[]): string | undefined {
  const example = EXAMPLES.find((name) => skimText(join(directory, name)) !== "");
  if (example === undefined) return undefined;
  const given = new Set([...GIVEN_BY_SLIPWAY, ...set, ...namesIn(join(directory, ".env"))]);
  const unset = [...new Set(namesIn(join(directory, example)))].filter((name) => !given.has(name));
  if (unset.length === 0) return undefined;
  return `${example} names variables that are not set: ${unset.join(", ")}. To set one: env set NAME`;
}

/** Nobody runs an example, so it may have prose and unclosed quotes. Then the lines count that look like variables. */
function namesIn(path: string): readonly string[] {
  const text = skimText(path);
  try {
    return [...parseEnvFile(text).keys()];
  } catch {
    return [...text.matchAll(/^[ \t]*(?:export +)?([A-Z_][A-Z\d_]*)[ \t]*(?:=|$)/gm)].map(
      ([, name = ""]) => name,
    );
  }
}
