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
  /** Starts the current version's data format. */
  readonly finishUpgrade: string;
  /** Stores a backup in S3. */
  readonly backup: string;
  /** Starts a copy of the newest backup as the Helm release "drill". */
  readonly startDrill: string;
  readonly removeDrill: string;
  /** Replaces the servers with active ones on the newest backup. */
  readonly restore: string;
  /** Schedules the deletions that a restore has lost. */
  readonly scheduleDeletions: string;
}

export function readPageCommands(): PageCommands {
  const [setup = "", recovery = ""] = readFileSync(PAGE, "utf8").split("\n## Restore from S3\n");
  const [addresses = "", build, ...installation] = shellBlocksOf(setup);
  const [handlers = "", upgrade = "", downgrade = "", finishUpgrade = ""] = installation.splice(-4);
  const [release, rollback = ""] = handlers.split("\n");
  const identity = installation.find((block) => block.includes("create configmap holdfast-identity"));
  const [backup = "", functions = "", startDrill = "", removeDrill = "", restore = "", ...rest] =
    shellBlocksOf(recovery);
  if (
    build !== "npm ci && npm run package\n" ||
    release !== "bash release.sh 2" ||
    identity === undefined ||
    rest.length !== 1
  )
    throw new Error(`${PAGE} has other commands than the ones that the stack test replaces.`);
  return {
    addressNames: addresses.match(/\b[A-Z][A-Z0-9_]+(?==)/g) ?? [],
    installation: installation.join("\n"),
    identity,
    rollback,
    upgrade,
    downgrade,
    finishUpgrade,
    backup,
    startDrill: functions + startDrill,
    removeDrill,
    restore: functions + restore,
    scheduleDeletions: rest.join(""),
  };
}

function shellBlocksOf(markdown: string): string[] {
  return [...markdown.matchAll(/^```sh\n([^]*?)^```/gm)].map(([, code = ""]) => code);
}
