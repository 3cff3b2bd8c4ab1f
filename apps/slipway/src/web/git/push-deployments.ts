import { reasonOf } from "@holdfast/protocol";

import type { Repositories } from "../../machine/repositories.ts";
import { PRODUCTION } from "../../model/production.ts";
import type { Deployments } from "../../operations/deployments.ts";
import type { Environments } from "../../operations/environments.ts";
import { follow, hasEnded } from "../../operations/follow.ts";
import type { Logs } from "../../operations/logs.ts";
import type { DeploymentDetail, DeploymentView, Views } from "../../operations/views.ts";
import { ProgressView } from "../../text/progress-view.ts";
import { deploymentTitle, endReport } from "../../text/report.ts";
import { styleOf } from "../../text/style.ts";
import { environmentOf, mainBranch } from "./branches.ts";
import type { Pushed, PushTarget } from "./git-server.ts";

/** Git puts "remote: " in front of each line. */
const COLUMNS = 72;

export interface PushParts {
  readonly views: Views;
  readonly deployments: Deployments;
  readonly environments: Environments;
  readonly repositories: Repositories;
  readonly logs: Logs;
  /** Address for visitors. */
  readonly urlOf: (host: string) => string;
  /** Ends when Slipway stops. */
  readonly signal: AbortSignal;
}

/** Deploys what is pushed: the main branch to production, every other one to a preview of its name. */
export class PushDeployments implements PushTarget {
  readonly #parts: PushParts;

  constructor(parts: PushParts) {
    this.#parts = parts;
  }

  async prepare(project: string): Promise<void> {
    const { repositories, views } = this.#parts;
    const branches = await repositories.branches(project);
    if (branches.size === 0) return;
    const deployments = await views.deployments({ project });
    for (const [branch, commit] of branches) {
      const latest = deployments.find(({ source }) => source.kind === "git" && source.branch === branch);
      if (latest === undefined || !isGood(latest)) await repositories.forget(project, branch, commit);
    }
  }

  async accept(pushed: Pushed, say: (text: string) => void): Promise<string | undefined> {
    const { project, branch, actor } = pushed;
    const { repositories, deployments } = this.#parts;
    const branches = await repositories.branches(project);
    const environment = environmentOf(branch, mainBranch([...branches.keys(), branch]));
    const commit = branches.get(branch);
    if (commit === undefined) return this.#remove(pushed, environment, say);
    try {
      const begun = await deployments.create({
        name: project,
        project,
        environment,
        origin: `git push to ${project}`,
        source: {
          kind: "git",
          repository: project,
          branch,
          commit,
          message: await repositories.subjectOf(project, commit),
        },
        trigger: "push",
        actor,
      });
      const ended = this.#show(begun, say);
      await deployments.bringSource(begun.id);
      return await ended;
    } catch (error) {
      say(`${reasonOf(error)}\n`);
      return "it was not deployed";
    }
  }

  async #show(begun: Pick<DeploymentView, "id" | "number" | "source">, say: (text: string) => void) {
    const { views, signal, urlOf } = this.#parts;
    const style = styleOf(false);
    const screen = { isTerminal: false, columns: COLUMNS, write: say };
    const view = new ProgressView({ screen, style, now: () => Date.now() });
    view.print(deploymentTitle(begun, "deploying", style));
    const stopOutput = new AbortController();
    const output = this.#showBuild(begun.id, view, stopOutput.signal);
    const read = (): Promise<DeploymentDetail | undefined> => views.deployment(begun.id);
    const ended = await follow({ read, onChange: (detail) => view.show(detail), signal }).finally(() =>
      stopOutput.abort(),
    );
    await output;
    if (ended === undefined) {
      view.print(`Slipway is being stopped. ${begun.id} goes on at its next start.`);
      return undefined;
    }
    const { host } = await views.place(ended.project, ended.environment);
    const words = { program: "slipway", flags: "" };
    view.print(
      `\n${endReport(ended, { words, url: urlOf(host), logs: undefined, above: view.recentOutput }, style)}\n`,
    );
    return ended.status === "failed" || ended.status === "cancelled"
      ? `the deployment has ${ended.status}`
      : undefined;
  }

  /** Builds can take minutes, in which a push that says nothing seems to hang. */
  async #showBuild(deployment: string, view: ProgressView, signal: AbortSignal): Promise<void> {
    try {
      for await (const { lines } of this.#parts.logs.follow(deployment, "build", { signal }))
        for (const line of lines) view.printOutput(line);
    } catch {
      // A log that cannot be read is no reason not to show the steps.
    }
  }

  async #remove(
    { project, actor }: Pushed,
    environment: string,
    say: (text: string) => void,
  ): Promise<undefined> {
    const { environments, views } = this.#parts;
    if (environment === PRODUCTION) {
      say(`What is live goes on. To end it: slipway stop ${project}\n`);
      return;
    }
    const found = await views.place(project, environment).catch(() => undefined);
    if (found === undefined) return;
    await environments.removePreview(found.environmentId, actor);
    say(`The preview ${found.host} is removed.\n`);
  }
}

/** A branch of which the newest deployment is not good is deployed again when it is pushed again. */
function isGood(deployment: DeploymentView): boolean {
  return !hasEnded(deployment) || deployment.status === "ready" || deployment.status === "stopped";
}
