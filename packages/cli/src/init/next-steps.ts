/** Prints the commands to run after `init`. */
import { relative } from "node:path";

import { escapeLine } from "@holdfast/protocol";

import type { CliOutput } from "../output/output.ts";

export type NextStep = readonly [command: string, purpose: string];

export function changeDirectoryStep(from: string, to: string): readonly NextStep[] {
  const path = relative(from, to);
  return path === "" ? [] : [[`cd ${escapeLine(/[^\w./\\-]/.test(path) ? `"${path}"` : path)}`, ""]];
}

export function joinWarnings(...warnings: readonly (string | undefined)[]): string | undefined {
  return warnings.filter((warning) => warning !== undefined).join(" ") || undefined;
}

export function printNextSteps(out: CliOutput, steps: readonly NextStep[]): void {
  const width = Math.max(
    14,
    ...steps.flatMap(([command, purpose]) => (purpose === "" ? [] : [command.length])),
  );
  out.print("Next:");
  for (const [command, purpose] of steps) out.print(`  ${command.padEnd(width)} ${purpose}`.trimEnd());
}
