/** The page of one deployment: its status or failure, available actions, steps, instances and log. */
import { errorText, linkTo, Name, StateMark, type Place } from "@holdfast/ui";
import { shownLines } from "@holdfast/ui/text";
import type { JSX } from "preact";

import { labelsOf, workerLog } from "../../../model/workers.ts";
import type { DeploymentDetail, DeploymentView } from "../../../operations/views.ts";
import { behindText, releaseBlocker, waitForImage } from "../../../text/waiting.ts";
import { DeletionOf } from "../deletion/deletion-notice.tsx";
import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { DeploymentName } from "../parts/deployment-name.tsx";
import { isUnderWay, stateOf, stateWords } from "../parts/deployment-state.ts";
import { HostLink } from "../parts/host-link.tsx";
import { SourceText } from "../parts/source-text.tsx";
import { At, Since, Took } from "../parts/times.tsx";
import { AgainstLive } from "./against-live.tsx";
import { DeploymentActions } from "./deployment-actions.tsx";
import { Instances } from "./instances.tsx";
import { LogView } from "./log-view.tsx";
import { Steps } from "./steps.tsx";

type DeploymentPageProps = { readonly id: string; readonly query: Place["query"] };

export function DeploymentPage({ id, query }: DeploymentPageProps): JSX.Element {
  const { value: deployment, error } = useAnswer(
    `deployment ${id}`,
    (api) => api.deployment(id),
    // Also refetch after events of other deployments, because they can change whether this deployment is live.
    ({ deploymentId, kind }) => deploymentId === undefined || deploymentId === id || kind !== "step",
  );
  if (deployment === undefined) {
    return (
      <Page title={id} heading={error === undefined ? <Name>{id}</Name> : "Could not load this deployment"}>
        <p class="lead">{error !== undefined && errorText(error)}</p>
      </Page>
    );
  }
  const { project, number, status } = deployment;
  const { mark, tone } = stateOf(deployment);
  return (
    <Page
      title={`${project} #${number}: ${stateWords(deployment)}`}
      heading={
        <>
          <StateMark mark={mark} tone={tone} /> <DeploymentName deployment={deployment} />{" "}
          {stateWords(deployment)}
        </>
      }
    >
      <Origin deployment={deployment} />
      <DeletionOf project={project} />
      <Failure deployment={deployment} />
      <Waiting deployment={deployment} />
      {deployment.notes?.map((note) => (
        <p key={note} class="notice">
          <Name>{note}</Name>
        </p>
      ))}
      <DeploymentActions deployment={deployment} />
      <Steps deployment={deployment} />
      <Instances deployment={deployment} />
      {status !== "awaiting_upload" && <LogOf deployment={deployment} wanted={query["log"]} />}
      <AgainstLive deployment={deployment} />
    </Page>
  );
}

type LogOfProps = { readonly deployment: DeploymentDetail; readonly wanted: string | undefined };

function LogOf({ deployment, wanted }: LogOfProps): JSX.Element {
  const { id, regions, workers, steps, failure, unwell } = deployment;
  const sources = ["build", ...regions, ...labelsOf(workers).map(workerLog)];
  // Default to the most relevant log: the build log until the build has succeeded, and an instance's log after that.
  const isBuilt = steps.some(
    ({ name, status }) => (name === "build" || name === "image") && status === "done",
  );
  const ofWorker = unwell?.worker === undefined ? undefined : workerLog(unwell.worker);
  const likely =
    isBuilt && failure?.code !== "build_command_failed" ? (ofWorker ?? sources[1] ?? "build") : "build";
  const source = wanted !== undefined && sources.includes(wanted) ? wanted : likely;
  return <LogView key={source} deployment={id} sources={sources} source={source} />;
}

function Origin({ deployment }: { readonly deployment: DeploymentView }): JSX.Element {
  const { project, environment, actor, createdAt, endedAt, source, host, status } = deployment;
  return (
    <dl>
      <div>
        <dt>Environment</dt>
        <dd>
          <a href={linkTo(["projects", project, environment])}>
            <Name>{environment}</Name>
          </a>
        </dd>
      </div>
      <div>
        <dt>Source</dt>
        <dd>
          <SourceText source={source} />
        </dd>
      </div>
      <div>
        <dt>Created by</dt>
        <dd>
          <Name>{actor}</Name>, <At time={createdAt} />
        </dd>
      </div>
      <div>
        <dt>{endedAt === undefined ? "Elapsed" : "Duration"}</dt>
        <dd>
          <Took from={createdAt} to={endedAt} />
        </dd>
      </div>
      {status === "ready" && (
        <div>
          <dt>Deployment URL</dt>
          <dd>
            <HostLink host={host} />
          </dd>
        </div>
      )}
    </dl>
  );
}

function Failure({ deployment }: { readonly deployment: DeploymentView }): JSX.Element | null {
  const { failure, supersededBy } = deployment;
  if (failure === undefined) return null;
  const { meaning, message, hint, lines } = failure;
  return (
    <section class="failure notice" aria-label="Failure reason">
      <p>
        <b>{meaning}</b>
      </p>
      {message !== "" && (
        <p>
          <Name>{message}</Name>
        </p>
      )}
      <p class="hint">{hint}</p>
      {supersededBy !== undefined && (
        <p>
          <a href={linkTo(["deployments", supersededBy])}>View the newer deployment</a>
        </p>
      )}
      {lines.length > 0 && (
        <pre tabIndex={0} aria-label="Last lines of the log" dir="ltr">
          {shownLines(lines.join("\n"))}
        </pre>
      )}
    </section>
  );
}

/** Shows what the deployment is currently doing or waiting for. */
function Waiting({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
  const { status, queuePlace, instances, trouble, steps } = deployment;
  const forImage = waitForImage(deployment);
  if (forImage !== undefined)
    return <p class="lead">The deployment is {forImage}. The live version is not affected.</p>;
  if (trouble !== undefined) {
    return (
      <section class="notice" aria-label="Internal error">
        <p>
          <StateMark mark="retry" tone="retry" /> Internal Slipway error: <Name>{trouble.message}</Name>
        </p>
        <p class="hint">
          {trouble.isPaused ? (
            "The deployment is paused until an operator resumes its workflow in the engine."
          ) : trouble.nextTryAt === undefined || trouble.nextTryAt <= Date.now() ? (
            "Retrying now."
          ) : (
            <>
              Retrying in <Since time={trouble.nextTryAt} />.
            </>
          )}
        </p>
      </section>
    );
  }
  if (!isUnderWay(deployment) && status !== "deploying") return null;
  const blocker = releaseBlocker(deployment);
  if (blocker !== undefined)
    return (
      <p class="lead">
        The deployment is waiting for the release command of {blocker}. To stop that command, run{" "}
        <code>slipway cancel {blocker}</code>.
      </p>
    );
  const unwell = [
    ...new Set(instances.filter((each) => each.status !== "healthy").map(({ region }) => region)),
  ];
  const words = {
    awaiting_upload: "Waiting for the source upload, which times out after one hour.",
    queued:
      queuePlace === undefined || queuePlace <= 1
        ? `This deployment is next in the build queue${behindText(deployment)}.`
        : `This deployment is at position ${queuePlace} in the build queue${behindText(deployment)}.`,
    building: steps.some(({ name }) => name === "end")
      ? "The build is complete and the previous version has stopped. Requests are held until this version is live."
      : steps.some(({ name }) => name === "long requests")
        ? "The build is complete. Waiting for the previous version's long-running requests, commands and workers to finish. The previous version is still serving traffic."
        : "The build is in progress. The live version is not affected.",
    deploying:
      unwell.length === 0
        ? "Instances are starting."
        : `Waiting for ${unwell.join(" and ")} to become healthy.`,
    verifying: "The instances are healthy. Slipway is sending a test request before it switches traffic.",
  }[status as string];
  return <p class="lead">{words}</p>;
}
