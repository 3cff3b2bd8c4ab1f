import { escapeLine } from "@holdfast/ui/text";
import { Option, type Command } from "commander";

import { toDnsLabel } from "../../model/dns-label.ts";
import type { GitConnectRequest } from "../../model/git-connection.ts";
import { GIT_PROVIDERS } from "../../model/interfaces/git-host.ts";
import { UsageError } from "../../platform/config.ts";
import { gitConnectedText, gitDisconnectedText } from "../../text/git-connection-report.ts";
import { gitPausedLines, gitResumedText } from "../../text/git-pause-report.ts";
import type { CliActionWrapper, SlipwayCli } from "../command-context.ts";
import { promptForSecret } from "../prompts.ts";

interface ConnectOptions extends Omit<GitConnectRequest, "url" | "token" | "previews"> {
  readonly project: string;
  readonly previews?: boolean;
  readonly allowUnisolatedPreviews?: boolean;
  readonly allowRepository?: readonly string[];
}

export function addGitCommands(program: Command, run: CliActionWrapper): void {
  const git = program.command("git").description("Deploy from GitHub, GitLab or Gitea.");
  addConnectCommand(git, run);
  git
    .command("disconnect")
    .requiredOption("--project <name>", "project name (required)")
    .description("Stop deploying from the connected repository. All environments remain.")
    .action(
      run(async (context, { project }: { readonly project: string }) => {
        const result = await context.client.disconnectGit(project);
        context.result(result, () => gitDisconnectedText(project, result, context.words));
      }),
    );
  addPauseCommands(git, run);
}

function addConnectCommand(git: Command, run: CliActionWrapper): void {
  git
    .command("connect")
    .argument(
      "[repository]",
      "URL such as https://github.com/acme/shop; default: the project's connected repository",
    )
    .requiredOption("--project <name>", "project name (required); a missing project is created")
    .addOption(new Option("--provider <name>", "required for a self-hosted server").choices(GIT_PROVIDERS))
    .option(
      "--api-url <address>",
      "root of the provider's REST API; default: derived from the repository's URL",
    )
    .option("--branch <name>", "branch that deploys to production; default: the repository's default branch")
    .option("--folder <path>", 'directory of the application; "." is the root')
    .option(
      "--watch <path>",
      'deploy only if this path or the folder has changed (repeatable); default: ".", the whole repository',
      (path: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), path],
    )
    .option("--previews", "build previews of pull requests in build Jobs; the default if the server has them")
    .option("--no-previews", "create no previews")
    .option(
      "--allow-unisolated-previews",
      "build previews without Jobs; anyone who can push a branch can then read Slipway's files and secrets",
    )
    .option(
      "--allow-repository <url>",
      'also fetch submodules and Git LFS files from this repository (repeatable); replaces the list, and "none" clears it',
      (url: string, earlier: readonly string[] | undefined) => [...(earlier ?? []), url],
    )
    .option(
      "--slipway-url <address>",
      "Slipway's address in the webhook URL and in links; default: the address that this command uses",
    )
    .summary("connect a repository and deploy its branch")
    .description(
      "Connect a repository and deploy its branch. Enter the provider's access token at the prompt, or pipe it in. Repeat the command to replace the token, change the given settings, or see the webhook's secret.",
    )
    .action(
      run(async (context, repository: string | undefined, options: ConnectOptions) => {
        const { project, previews, allowUnisolatedPreviews, allowRepository, ...settings } = options;
        if (previews === false && allowUnisolatedPreviews === true)
          throw new UsageError("--no-previews and --allow-unisolated-previews cannot be used together.");
        const { client, caller } = context;
        const url = repository ?? (await connectedUrl(context, project));
        const token = (
          await promptForSecret(caller, "the provider's access token, or nothing if Slipway has it")
        ).trim();
        const result = await client.connectGit(project, {
          ...settings,
          url,
          ...(allowRepository && { allowedRepositories: allowRepository.filter((each) => each !== "none") }),
          ...(token !== "" && { token }),
          ...(previews !== undefined && { previews: previews ? "isolated" : "off" }),
          ...(allowUnisolatedPreviews === true && { previews: "unisolated" }),
        });
        context.result(result, () => gitConnectedText(result, context.words, previews === false));
      }),
    );
}

function addPauseCommands(git: Command, run: CliActionWrapper): void {
  git
    .command("pause")
    .requiredOption("--project <name>", "project name (required)")
    .option("--reason <text>", "reason to show in the status")
    .summary("pause automatic deployments to production")
    .description(
      "Pause automatic deployments to production. Deployments in flight, previews and manual deployments continue.",
    )
    .action(
      run(async (context, { project, ...body }: { readonly project: string; readonly reason?: string }) => {
        const result = await context.client.pauseGit(project, body);
        context.result(result, () =>
          gitPausedLines(project, result, context.words, Date.now()).map(escapeLine).join("\n"),
        );
      }),
    );
  git
    .command("resume")
    .requiredOption("--project <name>", "project name (required)")
    .summary("resume automatic deployments")
    .description("Resume automatic deployments. If the pause held commits, the newest one deploys.")
    .action(
      run(async (context, { project }: { readonly project: string }) => {
        const result = await context.client.resumeGit(project);
        context.result(result, () => gitResumedText(project, result));
      }),
    );
}

async function connectedUrl({ client }: SlipwayCli, project: string): Promise<string> {
  const url = (await client.projects()).find(({ name }) => name === toDnsLabel(project))?.git?.url;
  if (url !== undefined) return url;
  throw new UsageError(
    `No project named ${project} is connected to a repository. Add the repository's URL to the command.`,
  );
}
