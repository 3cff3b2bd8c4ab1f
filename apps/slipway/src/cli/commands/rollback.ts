import type { Command } from "commander";

import type { EnvironmentRollbackRequest } from "../../operations/environments.ts";
import type { RollbackPreview } from "../../operations/rollback-preview.ts";
import { formatEnvironmentFlag } from "../../text/deployment-report.ts";
import { rollbackAutomationText } from "../../text/git-pause-report.ts";
import { SlipwayError, type EnvironmentTarget } from "../../web/api/client.ts";
import { CliExitCode, type CliActionWrapper, type SlipwayCli } from "../command-context.ts";
import { printSwitch } from "../print-switch.ts";
import { canPrompt, promptYesNo } from "../prompts.ts";
import { printBlockingDeployment, resolveCliEnvironment } from "../resolve-target.ts";

interface RollbackOptions {
  readonly env?: string;
  readonly from?: string;
  readonly to?: string;
  readonly reason?: string;
  readonly pause?: boolean;
}

export function addRollbackCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("rollback")
    .argument("[project]", "project name; optional if there is only one project")
    .summary("roll back to the previous deployment")
    .description(
      "Switch traffic back to the previous deployment. During a canary, end the canary and keep the live version instead. At a terminal, ask first if the newest attempt never went live or was already rolled back. A deployment that starts after this command goes live as usual.",
    )
    .option("--env <name>", "environment; default: production")
    .option("--from <deployment>", "leave this deployment; do nothing if it is neither live nor in flight")
    .option("--to <deployment>", "roll back to this deployment instead")
    .option("--reason <text>", "reason to record in the history")
    .option("--pause", "also pause automatic deployments from the connected repository")
    .action(run(rollBack));
}

async function rollBack(
  context: SlipwayCli,
  arg: string | undefined,
  options: RollbackOptions,
): Promise<CliExitCode> {
  const { from, to, reason } = options;
  const { place, live, plan } = await resolveCliEnvironment(context, arg, options.env);
  const confirmed = from === undefined && to === undefined ? await confirm(context, place) : {};
  if (confirmed === "declined") return CliExitCode.overtaken;
  await printBlockingDeployment(context, { kind: "environment", place, live });
  const seen = {
    ...(live !== undefined && { seen: live }),
    // An older server has no plan, and rejects the field.
    ...(plan !== undefined && { seenCanary: plan.canary ?? null }),
  };
  const made = await context.client.rollBack(place, {
    ...(from === undefined ? seen : { from }),
    ...(to !== undefined && { to }),
    ...(reason !== undefined && { reason }),
    ...(options.pause === true && { pauseDeployments: true }),
    ...confirmed,
  });
  const code = await printSwitch(context, made);
  if (context.options.json === true) return code;
  const { printError } = context.caller;
  if (from !== undefined && from !== live && made.outcome === "unchanged")
    printError(`${from} was not live, so the live version was not rolled back.`);
  if (made.warning !== undefined)
    printError(
      `Warning: ${made.warning} To undo it: ${context.command(`promote ${made.from}`)}\n` +
        "In a script, name the version to leave with --from.",
    );
  if (made.isSameArtifact === true) {
    const command = `rollback ${place.project}${formatEnvironmentFlag(place.environment)} --from ${made.to}`;
    printError(
      `Both versions run the same artifact, so the code has not changed. To go further back: ${context.command(command)}`,
    );
  }
  if (made.automaticDeployments !== undefined)
    printError(rollbackAutomationText(place.project, made.automaticDeployments, context.words));
  return code;
}

/** Asks a user at a terminal if the newest attempt is not live. Returns the fields that limit the request to what was confirmed. */
async function confirm(
  context: SlipwayCli,
  place: EnvironmentTarget,
): Promise<Pick<EnvironmentRollbackRequest, "ifRevision" | "to"> | "declined"> {
  const { environment } = context.caller;
  // Some CI systems give their jobs a terminal, at which nobody would answer.
  const isCi = !["", "0", "false"].includes(environment["CI"]?.toLowerCase() ?? "");
  if (!canPrompt(context.caller) || isCi || context.options.json === true) return {};
  const preview = await readPreview(context, place);
  if (preview?.warning === undefined || preview.to === undefined) return {};
  const { warning, from, to, revision, outdatedVariables, isSameArtifact, newestAttempt } = preview;
  context.print(warning);
  if (newestAttempt?.outcome === "in_flight")
    context.print(`To cancel only that attempt: ${context.command(`cancel ${newestAttempt.deployment}`)}`);
  if (isSameArtifact === true) context.print("Both versions run the same artifact.");
  if (outdatedVariables !== undefined)
    context.print(`${to} has outdated variables: ${outdatedVariables.join(", ")}.`);
  if (await promptYesNo(context.caller, `Replace the live version ${from} with ${to}?`))
    return { ifRevision: revision, to };
  context.print("Nothing was changed.");
  return "declined";
}

/** Returns undefined if the server is too old to have the route. */
async function readPreview(
  { client }: SlipwayCli,
  place: EnvironmentTarget,
): Promise<RollbackPreview | undefined> {
  try {
    return await client.rollbackPreview(place);
  } catch (error) {
    if (error instanceof SlipwayError && error.status === 404) return undefined;
    throw error;
  }
}
