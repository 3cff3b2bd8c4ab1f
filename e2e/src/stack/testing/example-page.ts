/** The commands of docs/operations/production-example.md. */

import { readFileSync } from "node:fs";
import { join } from "node:path";

export const ROOT: string = join(import.meta.dirname, "../../../..");
export const EXAMPLE: string = join(ROOT, "examples/production");
export const PAGE: string = join(ROOT, "docs/operations/production-example.md");
export const CURRENT_VERSION: string = (
  JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string }
).version;

export interface PageCommands {
  /** The names of the variables in which the reader enters addresses. */
  readonly addressNames: readonly string[];
  /** Everything from a built executable to the first completed workflow. */
  readonly installation: string;
  /** The part of the installation that gives the handlers the servers' public key. */
  readonly identity: string;
  /** Rolls the handlers back to version 1. */
  readonly rollback: string;
  /** Upgrades the servers to the current version. */
  readonly upgrade: string;
  /** Returns the servers to the version before the upgrade. */
  readonly downgrade: string;
}

export function readPageCommands(): PageCommands {
  const blocks = [...readFileSync(PAGE, "utf8").matchAll(/^```sh\n([^]*?)^```/gm)].map(
    ([, code = ""]) => code,
  );
  const [addresses = "", build, ...installation] = blocks;
  const [handlers = "", upgrade = "", downgrade = ""] = installation.splice(-3);
  const [release, rollback = ""] = handlers.split("\n");
  const identity = installation.find((block) => block.includes("create configmap holdfast-identity"));
  if (build !== "npm ci && npm run package\n" || release !== "bash release.sh 2" || identity === undefined)
    throw new Error(`${PAGE} has other commands than the ones that the stack test replaces.`);
  return {
    addressNames: addresses.match(/\b[A-Z][A-Z0-9_]+(?==)/g) ?? [],
    installation: installation.join("\n"),
    identity,
    rollback,
    upgrade,
    downgrade,
  };
}
