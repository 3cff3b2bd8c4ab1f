import type { DeploymentView } from "../operations/views.ts";
import type { CommandContext } from "./command-context.ts";

/** Returns the public URL of a deployment's environment. */
export async function environmentUrl(
  { client }: CommandContext,
  { project, environment }: Pick<DeploymentView, "project" | "environment">,
): Promise<string> {
  const { apps } = await client.status();
  return apps.find((app) => app.app === project && app.environment === environment)?.url ?? "";
}
