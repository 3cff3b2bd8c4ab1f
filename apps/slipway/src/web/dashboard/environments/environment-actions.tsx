/** The actions available for an environment. */
import { goTo, Question } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView } from "../../../operations/views.ts";
import { useEnvironmentDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { useEarlierVersions } from "./earlier-versions.ts";
import { SwitchQuestion } from "./switch-question.tsx";

type EnvironmentActionsProps = { readonly project: string; readonly environment: EnvironmentView };

export function EnvironmentActions({ project, environment }: EnvironmentActionsProps): JSX.Element | null {
  const { name, live, isStopped, awaited, instances, latest } = environment;
  const { deed, perform } = useEnvironmentDeed(project, name);
  const earlier = useEarlierVersions(project, name);
  const [asked, setAsked] = useState<"rollback" | "stop">();
  const isOff = isBusy(deed);
  const runs = live !== undefined && !isStopped && instances.all > 0;
  const redeploy = (): void => {
    if (latest === undefined) return;
    let made: string | undefined;
    perform(
      "Redeploying",
      async (api) => {
        made = (await api.redeploy(latest.id)).id;
      },
      () => made !== undefined && goTo(["deployments", made]),
    );
  };
  const end = (): void => setAsked(undefined);
  return (
    <>
      {live !== undefined && !runs && awaited === undefined && (
        <button
          class="main"
          disabled={isOff}
          onClick={() =>
            perform("Starting the environment", (api) => api.wake({ project, environment: name }))
          }
        >
          Start
        </button>
      )}
      {latest !== undefined && latest.status !== "awaiting_upload" && (
        <button disabled={isOff} onClick={redeploy}>
          Redeploy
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
          onYes={() => perform("Stopping the environment", (api) => api.stop({ project, environment: name }))}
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

/** Shows the progress or the failure of the last action on an environment. */
export function EnvironmentProgress({
  project,
  environment,
}: {
  readonly project: string;
  readonly environment: string;
}): JSX.Element {
  return <Doing deed={useEnvironmentDeed(project, environment).deed} />;
}
