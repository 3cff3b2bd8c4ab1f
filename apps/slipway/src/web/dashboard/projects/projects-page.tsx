/** Lists all projects, starting with those that need attention. */
import { errorText, linkTo, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView, ProjectView } from "../../../operations/views.ts";
import { DeletionNotice } from "../deletion/deletion-notice.tsx";
import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { stateOf } from "../parts/deployment-state.ts";
import { lifeOf, LIVE } from "../parts/environment-state.ts";
import { HostLink } from "../parts/host-link.tsx";
import { needOf } from "../parts/need.ts";
import { At, Since, Took } from "../parts/times.tsx";
import { DeployFolder } from "./deploy-folder.tsx";
import { FirstSteps } from "./first-steps.tsx";

export function ProjectsPage(): JSX.Element {
  const { value: projects, error } = useAnswer("projects", (api) => api.projects());
  if (projects === undefined) {
    return (
      <Page title="Projects" heading={error === undefined ? "Your projects" : "Could not load your projects"}>
        <p class="lead">{error !== undefined && errorText(error)}</p>
      </Page>
    );
  }
  if (projects.length === 0) return <FirstSteps />;
  const deleted = projects.filter(({ deletion }) => deletion !== undefined);
  const kept = projects.filter((project) => !deleted.includes(project));
  const needy = kept.filter((project) => needsSomebody(project));
  return (
    <Page title="Projects" heading={headingOf(needy.length, kept)}>
      <List title="Needs attention" projects={needy} />
      <List
        title={needy.length === 0 ? undefined : "Other projects"}
        projects={kept.filter((project) => !needy.includes(project))}
      />
      {deleted.length > 0 && <h2>Scheduled for deletion</h2>}
      {deleted.map((project) => (
        <DeletionNotice key={project.id} project={project} />
      ))}
      <DeployFolder />
    </Page>
  );
}

function headingOf(needy: number, projects: readonly ProjectView[]): string {
  const all = projects.length;
  if (all === 0) return "All projects are scheduled for deletion";
  if (needy > 0) return needy === 1 ? "1 project needs attention" : `${needy} projects need attention`;
  const running = projects.filter(({ environments }) =>
    environments.some(({ live, isStopped }) => live !== undefined && !isStopped),
  ).length;
  if (running === all) return all === 1 ? "Your project is healthy" : `All ${all} projects are healthy`;
  return running === 0
    ? "No projects are running"
    : `${running} of ${all} projects ${running === 1 ? "is" : "are"} running`;
}

function needsSomebody({ environments }: ProjectView): boolean {
  return environments.some(
    (environment) => environment.name === PRODUCTION && needOf(environment) !== undefined,
  );
}

type ListProps = { readonly title: string | undefined; readonly projects: readonly ProjectView[] };

function List({ title, projects }: ListProps): JSX.Element | null {
  if (projects.length === 0) return null;
  return (
    <>
      {title !== undefined && <h2>{title}</h2>}
      <ul class="lines projects">
        {projects.map((project) => (
          <Row key={project.id} project={project} />
        ))}
      </ul>
    </>
  );
}

function Row({ project: { name, environments } }: { readonly project: ProjectView }): JSX.Element {
  const production = environments.find((environment) => environment.name === PRODUCTION);
  const previews = environments.filter((environment) => environment !== production);
  const need = production === undefined ? undefined : needOf(production);
  return (
    <li>
      <div class="project">
        <a class="name" href={linkTo(["projects", name])}>
          <Name>{name}</Name>
        </a>
        {production?.live !== undefined && production.hosts[0] !== undefined && (
          <HostLink host={production.hosts[1] ?? production.hosts[0]} />
        )}
      </div>
      {production === undefined ? <p>No production environment</p> : <Life environment={production} />}
      {production?.latest !== undefined && <Latest deployment={production.latest} />}
      {need !== undefined && (
        <p class="need">
          <StateMark mark={need.mark} tone={need.tone} /> {need.word}
        </p>
      )}
      {previews.length > 0 && (
        <p class="previews">
          Previews:{" "}
          {previews.map((preview) => (
            <a key={preview.id} href={linkTo(["projects", name, preview.name])}>
              <Name>{preview.name}</Name>
            </a>
          ))}
        </p>
      )}
    </li>
  );
}

function Life({ environment }: { readonly environment: EnvironmentView }): JSX.Element {
  const life = lifeOf(environment);
  const { mark, tone, word } = life;
  const { live, liveSince } = environment;
  return (
    <p>
      {live !== undefined && <StateMark mark={mark} tone={tone} />} {word}
      {life === LIVE && liveSince !== undefined && (
        <>
          {" "}
          for <Since time={liveSince} />
        </>
      )}
    </p>
  );
}

function Latest({
  deployment,
}: {
  readonly deployment: NonNullable<EnvironmentView["latest"]>;
}): JSX.Element {
  const { id, number, createdAt, endedAt } = deployment;
  const { mark, tone, word } = stateOf(deployment);
  return (
    <p>
      <a href={linkTo(["deployments", id])}>#{number}</a> <StateMark mark={mark} tone={tone} /> {word}
      <small>
        {endedAt === undefined ? (
          <>
            {" "}
            for <Took from={createdAt} />
          </>
        ) : (
          <>
            {" "}
            <At time={endedAt} />
          </>
        )}
      </small>
    </p>
  );
}
