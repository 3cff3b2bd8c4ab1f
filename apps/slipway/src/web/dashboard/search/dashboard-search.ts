/** Finds projects, previews and recent deployments for the search box. */
import { linkTo, type SearchSource, type SearchItem } from "@holdfast/ui";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { DeploymentView, ProjectView } from "../../../operations/views.ts";
import type { SlipwayClient } from "../../api/client.ts";
import { deploymentBadge } from "../components/deployment-badge.ts";
import { environmentStatus } from "../components/environment-badge.ts";
import { sourceCommit } from "../components/source-text.tsx";

/** The number of recent deployments that are searched. */
const SEARCHED = 200;
const SHOWN_PER_KIND = 6;

export function dashboardSearch(api: SlipwayClient): SearchSource {
  const find = async (text: string): Promise<readonly SearchItem[]> => {
    const [projects, deployments] = await Promise.all([api.projects(), api.deployments({ limit: SEARCHED })]);
    const words = text.toLowerCase().split(/\s+/);
    const best = (candidates: readonly Candidate[]): readonly SearchItem[] =>
      candidates
        .filter(({ item, terms }) =>
          words.every((word) => [item.title, ...terms].some((term) => term.toLowerCase().includes(word))),
        )
        .map(({ item }) => item)
        .toSorted((a, b) => Number(b.title === text) - Number(a.title === text))
        .slice(0, SHOWN_PER_KIND);
    return [...best(projects.flatMap(listEnvironments)), ...best(deployments.map(toCandidate))];
  };
  return { subjects: "projects, domains, deployments, commits", find };
}

type Candidate = { readonly item: SearchItem; readonly terms: readonly string[] };

function environmentLabel(project: string, environment: string): string {
  return environment === PRODUCTION ? project : `${project} ${environment}`;
}

function listEnvironments({ name: project, environments }: ProjectView): readonly Candidate[] {
  return environments.map((environment) => ({
    terms: environment.hosts,
    item: {
      title: environmentLabel(project, environment.name),
      detail: environment.name === PRODUCTION ? "Project" : "Preview",
      icon: "layers",
      state: environmentStatus(environment),
      href: linkTo(["projects", project, environment.name]),
    },
  }));
}

function toCandidate(deployment: DeploymentView): Candidate {
  const { id, project, environment, number, source } = deployment;
  const git = sourceCommit(source);
  return {
    terms: [id, git?.commit ?? "", git?.branch ?? "", git?.message ?? ""],
    item: {
      title: `${environmentLabel(project, environment)} #${number}`,
      detail: git?.message ?? id,
      icon: "rocket",
      state: deploymentBadge(deployment),
      href: linkTo(["deployments", id]),
    },
  };
}
