import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

import type { Plan } from "./plan.ts";
import { OWN_FOLDER, quote } from "./site.ts";

const FILE = `${OWN_FOLDER}/environment.sh`;

/**
 * Adds the files that an application needs to start. Returns a prefix for the application's command lines. The prefix sets
 * the variables and extends `PATH`, wherever the artifact is unpacked.
 */
export function addStartFiles(
  directory: string,
  plan: Plan,
  files: Readonly<Record<string, string>>,
): string {
  const variables = Object.entries(plan.environment)
    .filter(([name]) => /^[a-z_]\w*$/i.test(name)) // A shell accepts no other variable names.
    .map(([name, value]) => `export ${name}=${quote(value)}\n`);
  const path = plan.path.map((folder) => `$PWD/${folder}:`).join("");
  const lines = path === "" ? variables : [`export PATH="${path}$PATH"\n`, ...variables];
  const isNeeded = lines.length > 0;
  const all = { ...plan.files, ...files, ...(isNeeded ? { [FILE]: lines.join("") } : {}) };
  for (const [name, content] of Object.entries(all)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return isNeeded ? `. ./${FILE}; ` : "";
}
