/** The actions available for an environment. */
import { Question } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { useAnswer, useDeployments, useEnvironmentDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { isRunning, performRedeployment, performStop, performSwitch } from "./actions.ts";
import { useEarlierVersions } from "./earlier-versions.ts";
import { SwitchQuestion } from "./switch-question.tsx";

type EnvironmentActionsProps = { readonly project: string; readonly environment: EnvironmentView };

export function EnvironmentActions({ project, environment }: EnvironmentActionsProps): JSX.Element | null {
  const { name, live, awaited, latest } = environment;
  const { deed, perform } = useEnvironmentDeed(project, name);
  const earlier = useEarlierVersions(project, name);
  const [asked, setAsked] = useState<"rollback" | "stop">();
  const isOff = isBusy(deed);
  const place = { project, environment: name };
  const runs = live !== undefined && isRunning(environment);
  const { value: deployments } = useDeployments(project, name);
  // Like `slipway redeploy`, use the newest deployment only if none is live. The newest may have been rolled back.
  const source = live ?? (latest?.status === "awaiting_upload" ? undefined : latest?.id);
  const number = deployments?.find(({ id }) => id === source)?.number;
  const end = (): void => setAsked(undefined);
  return (
    <>
      {live !== undefined && !runs && awaited === undefined && (
        <button
          class="main"
          disabled={isOff}
          onClick={() =>
            performSwitch(perform, "Starting the environment", {
              ...place,
              target: live,
              send: (api) => api.wake(place),
              isDone: isRunning,
            })
          }
        >
          Start
        </button>
      )}
      {source !== undefined && (
        <button
          disabled={isOff}
          title={`Rebuilds the source of the ${live === undefined ? "newest deployment" : "live version"} with the current variables.`}
          onClick={() => performRedeployment(perform, place, source)}
        >
          {number === undefined ? "Redeploy" : `Redeploy #${number}`}
        </button>
      )}
      {earlier.length > 0 && (
        <button disabled={isOff} onClick={() => setAsked("rollback")}>
          Roll back…
        </button>
      )}
      {runs && (
        <button disabled={isOff} onClick={() => setAsked("stop")}>
          Stop…
        </button>
      )}
      {asked === "rollback" && <SwitchQuestion project={project} environment={name} onEnd={end} />}
      {asked === "stop" && (
        <Question
          title={`Stop ${project}${name === PRODUCTION ? "" : ` ${name}`}?`}
          yes="Stop"
          no="Cancel"
          onYes={() => performStop(perform, place)}
          onEnd={end}
        >
          <p>
            In-flight requests get time to finish. New requests receive an offline page until you start the
            environment again.
          </p>
        </Question>
      )}
    </>
  );
}

type PlaceProps = { readonly project: string; readonly environment: string };

/** Shows the progress or the outcome of the last action on an environment. */
export function EnvironmentProgress(place: PlaceProps): JSX.Element {
  return (
    <Doing deed={useEnvironmentDeed(place.project, place.environment).deed}>
      <LiveNow {...place} />
    </Doing>
  );
}

/** Names the version that is live now, which can differ from the one that was live when the action ended. */
function LiveNow({ project, environment }: PlaceProps): JSX.Element | null {
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const { value: deployments } = useDeployments(project, environment);
  const place = projects
    ?.find(({ name }) => name === project)
    ?.environments.find(({ name }) => name === environment);
  if (place === undefined || deployments === undefined) return null;
  if (place.live === undefined) return <> No version is live.</>;
  const number = deployments.find(({ id }) => id === place.live)?.number;
  const version = number === undefined ? place.live : `#${number}`;
  return (
    <>{` The live version is ${version}${place.isStopped ? ", and the environment is stopped" : ""}.`}</>
  );
}
