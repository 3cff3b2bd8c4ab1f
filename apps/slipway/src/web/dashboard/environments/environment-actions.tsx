/** The actions available for an environment. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { useEnvironment, useEnvironmentDeed, useRollbackTargets } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import {
  isRunning,
  LIFTING_HOLD,
  readEnvironment,
  redeployment,
  requireStopped,
  restart,
} from "./actions.ts";
import { useGuard } from "./guard.tsx";
import { SwitchQuestion } from "./switch-question.tsx";

type EnvironmentActionsProps = { readonly project: string; readonly environment: EnvironmentView };

export function EnvironmentActions({ project, environment }: EnvironmentActionsProps): JSX.Element | null {
  const { name, live, liveNumber = 0, awaited, latest } = environment;
  const { deed, perform } = useEnvironmentDeed(project, name);
  const { value: targets = [] } = useRollbackTargets(project, name);
  const { begin, dialog } = useGuard(environment);
  const [isRollingBack, setRollingBack] = useState(false);
  const isOff = isBusy(deed);
  const place = { project, environment: name };
  const runs = live !== undefined && isRunning(environment);
  // Like `slipway redeploy`, use the newest deployment only if none is live. The newest may have been rolled back.
  const newest = latest?.status === "awaiting_upload" ? undefined : latest;
  const source = live === undefined ? newest : { id: live, number: liveNumber };
  const stop = (): void =>
    begin({
      title: `Stop ${project}${name === PRODUCTION ? "" : ` ${name}`}?`,
      yes: "Stop",
      description: `Stops #${liveNumber}. In-flight requests get time to finish. New requests receive an offline page until you start the environment again.`,
      impact: { deployments: "held", supersedes: "requests" },
      alwaysAsks: true,
      run: (guard) =>
        perform(
          "Stopping the environment",
          (api) => api.stop(place, guard).then(() => requireStopped(api, place)),
          {
            check: async (api) => (await readEnvironment(api, place))?.isStopped === true,
          },
        ),
    });
  return (
    <>
      {live !== undefined && !runs && awaited === undefined && (
        <button
          class="main"
          disabled={isOff}
          onClick={() => begin(restart(perform, "Starting the environment", place, live))}
        >
          Start
        </button>
      )}
      {source !== undefined && (
        <button
          disabled={isOff}
          title={`Rebuilds the source of the ${live === undefined ? "newest deployment" : "live version"} with the current variables.`}
          onClick={() => begin(redeployment(perform, place, source))}
        >
          {`Redeploy #${source.number}`}
        </button>
      )}
      {targets.length > 0 && (
        <button disabled={isOff} onClick={() => setRollingBack(true)}>
          Roll back…
        </button>
      )}
      {runs && (
        <button disabled={isOff} onClick={stop}>
          Stop…
        </button>
      )}
      {isRollingBack && (
        <SwitchQuestion
          kind="rollback"
          project={project}
          environment={environment}
          onEnd={() => setRollingBack(false)}
        />
      )}
      {dialog}
    </>
  );
}

type PlaceProps = { readonly project: string; readonly environment: string };

/** Shows the progress or the outcome of the last action on an environment. */
export function EnvironmentProgress(place: PlaceProps): JSX.Element {
  const { deed } = useEnvironmentDeed(place.project, place.environment);
  const held = useEnvironment(place.project, place.environment)?.held;
  if (deed?.words === LIFTING_HOLD && deed.outcome === "succeeded" && held !== undefined)
    return (
      <p class="doing" role="status">
        A rollback has set a new hold since you lifted the previous one.
      </p>
    );
  return (
    <Doing deed={deed}>
      <LiveNow {...place} />
    </Doing>
  );
}

/** Names the version that is live now, which can differ from the one that was live when the action ended. */
function LiveNow({ project, environment }: PlaceProps): JSX.Element | null {
  const place = useEnvironment(project, environment);
  if (place === undefined) return null;
  if (place.liveNumber === undefined) return <> No version is live.</>;
  return (
    <>{` The live version is #${place.liveNumber}${place.isStopped ? ", and the environment is stopped" : ""}.`}</>
  );
}
