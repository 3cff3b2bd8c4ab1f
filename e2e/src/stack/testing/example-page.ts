/** The commands of docs/operations/production-example.md. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT: string = join(import.meta.dirname, "../../../..");
export const EXAMPLE: string = join(ROOT, "examples/production");
export const PAGE: string = join(ROOT, "docs/operations/production-example.md");

export interface PageCommands {
  /** The names of the variables in which the reader enters addresses. */
  readonly addressNames: readonly string[];
  /** Everything from a built executable to the first completed workflow. */
  readonly installation: string;
  /** Rolls the handlers back to version 1. */
  readonly rollback: string;
}

export function readPageCommands(): PageCommands {
  const blocks = [...readFileSync(PAGE, "utf8").matchAll(/^```sh\n([^]*?)^```/gm)].map(
    ([, code = ""]) => code,
  );
  const [addresses = "", build, ...installation] = blocks;
  const [release, rollback = ""] = installation.pop()?.split("\n") ?? [];
  if (build !== "npm ci && npm run package\n" || release !== "bash release.sh 2")
    throw new Error(`${PAGE} has other commands than the ones that the stack test replaces.`);
  return {
    addressNames: addresses.match(/\b[A-Z][A-Z0-9_]+(?==)/g) ?? [],
    installation: installation.join("\n"),
    rollback,
  };
}
