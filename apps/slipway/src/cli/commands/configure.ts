import { Option, type Command } from "commander";

import { LINK_MODES, type ProjectSettings } from "../../model/project-settings.ts";
import type { CliActionWrapper } from "../command-context.ts";

interface ConfigureOptions {
  readonly links?: ProjectSettings["links"];
  readonly buildIdentity?: "on" | "off";
}

export function addConfigureCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("configure")
    .argument("<project>")
    .addOption(
      new Option(
        "--links <mode>",
        "with by-name, previews link to environments of the same name, and never to production",
      ).choices(LINK_MODES),
    )
    .addOption(
      new Option(
        "--build-identity <state>",
        "whether builds get the application's address, environment and commit",
      ).choices(["on", "off"]),
    )
    .summary("show or change a project's settings")
    .description("Show a project's settings, or change them. Changes apply to the next deployment.")
    .action(
      run(async (context, project: string, { links, buildIdentity }: ConfigureOptions) => {
        const requested = {
          ...(links && { links }),
          ...(buildIdentity && { buildIdentity: buildIdentity === "on" }),
        };
        if (Object.keys(requested).length === 0) {
          const settings = await context.client.projectSettings(project);
          return context.result(settings, () => settingsText(settings));
        }
        const changed = await context.client.configureProject(project, requested);
        const unused = changed.isNewProject
          ? ` The project ${project} is new: nothing has been deployed to it yet.`
          : "";
        context.result(
          changed,
          () =>
            `${settingsText(changed)}\nThe change applies to the next deployment. Running deployments are not affected.${unused}`,
        );
      }),
    );
}

function settingsText({ links, buildIdentity }: ProjectSettings): string {
  return `links           ${links}\nbuild identity  ${buildIdentity ? "on" : "off"}`;
}
