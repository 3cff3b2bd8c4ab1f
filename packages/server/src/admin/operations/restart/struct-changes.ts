/** Code that was replaced at its address can encode the same value with other struct fields. */
import {
  canonicalStructText,
  currentStructSchema,
  deployedRelease,
  releaseHistory,
  type Invocation,
  type Tables,
} from "@holdfast/engine";
import type { Command } from "@holdfast/protocol";

/** Returns true if that may keep a restart from recognizing the command. The callee's schema makes a call recognizable. */
export function mayStructHaveChanged(
  tables: Tables,
  { deployment = "", target, createdAt }: Pick<Invocation, "deployment" | "target" | "createdAt">,
  command: Command,
): boolean {
  if (tables.deployments.get(deployment)?.manifest.evolvesStructs !== true) return false;
  const release = deployedRelease(releaseHistory(tables, target.service), deployment);
  if (release === undefined || release.number === 1 || release.registeredAt < createdAt) return false;
  return (
    !("parameter" in command) ||
    canonicalStructText(currentStructSchema(tables, command), command.parameter) === undefined
  );
}
