import { escapeLine } from "@holdfast/ui/text";

import type { ActivationResult } from "../database/activate-deployment.ts";
import {
  plannedLiveVersion,
  type EnvironmentPlan,
  type WithEnvironmentPlan,
} from "../model/environment-plan.ts";
import { environmentPlanLines } from "../text/environment-plan-report.ts";
import { restoredLinksWarning } from "../text/link-report.ts";
import { outdatedVariablesText } from "../text/outdated-variables-report.ts";
import { CliExitCode, type SlipwayCli } from "./command-context.ts";

/**
 * If the traffic switch had to start the deployment, prints the result of the first request sent to that deployment,
 * including any warnings. Then prints the warnings of its scheduled commands.
 */
async function printStart({ client, caller }: SlipwayCli, deployment: string): Promise<void> {
  const { steps, project, environment } = await client.deployment(deployment);
  const smokeTest = steps.findLast(({ name }) => name === "visit");
  const previousSwitch = steps.filter(({ name }) => name === "switch").at(-2);
  if (smokeTest?.note !== undefined && smokeTest.begunAt > (previousSwitch?.begunAt ?? 0))
    for (const line of smokeTest.note.split("\n")) caller.printError(escapeLine(line));
  const environments = (await client.projects()).find(({ name }) => name === project)?.environments;
  for (const { warning } of environments?.find(({ name }) => name === environment)?.schedules ?? [])
    if (warning !== undefined) caller.printError(escapeLine(`Warning: ${warning}`));
}

async function printRestoredLinks(context: SlipwayCli, from: string, to: string): Promise<void> {
  const [replaced, live] = await Promise.all([
    context.client.deployment(from),
    context.client.deployment(to),
  ]);
  const warning = restoredLinksWarning(replaced, live, (command) => context.command(command));
  if (warning !== undefined) context.caller.printError(warning);
}

export async function printSwitch(
  context: SlipwayCli,
  made: WithEnvironmentPlan<ActivationResult>,
): Promise<CliExitCode> {
  const { outcome, from, to, plan } = made;
  // The traffic switch has already succeeded, so ignore errors in this follow-up request and still print the result.
  if (outcome === "switch") await printStart(context, to).catch(() => undefined);
  const instead = from === undefined ? "" : `, in place of ${from}`;
  const text: Readonly<Record<string, string>> = {
    switch: `${to} is live${instead}.`,
    superseded: `A later request has taken effect instead. The live version is ${to}.`,
    confirm: `${to} is live. The rollback no longer prevents newer deployments from going live.`,
  };
  const unchanged =
    (plan?.abandoned.length ?? 0) > 0 ? `${to} stays live.` : `Nothing was changed: ${to} is already live.`;
  context.result(made, () => [text[outcome] ?? unchanged, ...environmentPlanLines(plan)].join("\n"));
  await printOutdatedVariables(context, plan);
  if (outcome === "switch" && from !== undefined)
    await printRestoredLinks(context, from, to).catch(() => undefined);
  return outcome === "superseded" ? CliExitCode.overtaken : CliExitCode.ok;
}

/** Warns if the version that the plan makes or keeps live has outdated variables. With --json, the result names them. */
export async function printOutdatedVariables(
  { client, caller, options, words }: SlipwayCli,
  plan: EnvironmentPlan | undefined,
): Promise<void> {
  const id = plan && plannedLiveVersion(plan);
  if (plan?.outdatedVariables === undefined || id === undefined || options.json === true) return;
  // The command has succeeded, so a failure of this request must not be reported as its result.
  const target = await client
    .deployment(id)
    .catch(() => ({ project: "PROJECT", environment: "ENVIRONMENT" }));
  const text = outdatedVariablesText(id, plan.outdatedVariables, target, words);
  caller.printError(id === plan.live ? text : `${text}\nRun that command after ${id} has gone live.`);
}
