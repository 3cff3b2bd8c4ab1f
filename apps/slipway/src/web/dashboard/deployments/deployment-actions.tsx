/** The actions currently available for a deployment. The tooltip of each button describes its effect. */
import { Question } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { DeploymentAction } from "../../../model/gate.ts";
import type { DeploymentDetail, DeploymentView } from "../../../operations/views.ts";
import { endingOf, isRunning, performRedeployment, performSwitch } from "../environments/actions.ts";
import { useEarlierVersions } from "../environments/earlier-versions.ts";
import { EnvironmentProgress } from "../environments/environment-actions.tsx";
import { SwitchQuestion } from "../environments/switch-question.tsx";
import { useDeed, useEnvironmentDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";

type Offer = {
  readonly name: string;
  readonly does: (deployment: DeploymentView) => string;
  /** The label shown while the action is in progress. */
  readonly words: string;
};

const OFFERS: Readonly<Record<DeploymentAction, Offer>> = {
  cancel: {
    name: "Cancel",
    does: () => "Cancels the request that is starting this deployment. The live version does not change.",
    words: "Cancelling the deployment",
  },
  promote: {
    name: "Promote…",
    does: ({ isLive, environment }) =>
      isLive
        ? "Keeps this deployment live, and lets newer deployments go live automatically again."
        : `Routes ${environment} traffic to this deployment.`,
    words: "Promoting the deployment",
  },
  rollback: {
    name: "Roll back…",
    does: ({ environment }) => `Routes ${environment} traffic back to an earlier version.`,
    words: "Rolling back",
  },
  stop: {
    name: "Stop…",
    does: ({ isLive }) =>
      isLive
        ? "Stops all instances. Requests receive an offline page until you start the deployment again."
        : "Stops all instances.",
    words: "Stopping the deployment",
  },
  wake: {
    name: "Start",
    does: () => "Starts this deployment from its existing build.",
    words: "Starting the deployment",
  },
  redeploy: {
    name: "Redeploy",
    does: () => "Rebuilds the same source with the current variables.",
    words: "Redeploying",
  },
};

export function DeploymentActions({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element {
  const { id, project, environment, actions, isLive } = deployment;
  const own = useDeed(`deployment ${id}`);
  const place = useEnvironmentDeed(project, environment);
  // The cancellation is tracked separately, so that the user can cancel a request that is still pending on this page.
  const cancellation = useDeed(`cancel ${id}`);
  const [asked, setAsked] = useState<"promote" | "rollback" | "stop">();
  // Keep the data of the rollback dialog current, because the dialog retains the versions that it shows first.
  useEarlierVersions(project, environment);
  const isOff = isBusy(own.deed) || isBusy(place.deed);
  const self = { project, environment, target: id };

  const begin = (action: DeploymentAction): void => {
    const { words } = OFFERS[action];
    if (action === "cancel") cancellation.perform(words, (api) => api.cancel(id), endingOf(id));
    else if (action === "wake")
      performSwitch(place.perform, words, {
        ...self,
        send: (api) => api.wakeDeployment(id),
        isDone: isRunning,
      });
    else if (action === "redeploy") performRedeployment(own.perform, { project, environment }, id);
    else setAsked(action);
  };
  // Stopping, and promoting the live version, do not switch the traffic to another version.
  const confirmed = asked === "stop" || (asked === "promote" && isLive) ? asked : undefined;
  const verb = confirmed === "stop" ? "Stop" : "Promote";
  return (
    <>
      {actions.map((action) => (
        <button
          key={action}
          title={OFFERS[action].does(deployment)}
          disabled={action === "cancel" ? isBusy(cancellation.deed) : isOff}
          onClick={() => begin(action)}
        >
          {OFFERS[action].name}
        </button>
      ))}
      {confirmed !== undefined && (
        <Question
          title={`${verb} #${deployment.number}?`}
          yes={verb}
          no="Cancel"
          onYes={() =>
            confirmed === "stop"
              ? own.perform(OFFERS.stop.words, (api) => api.stopDeployment(id), endingOf(id))
              : performSwitch(place.perform, OFFERS.promote.words, {
                  ...self,
                  send: (api) => api.promote(id, { seen: id }),
                  isDone: ({ held }) => held === undefined,
                })
          }
          onEnd={() => setAsked(undefined)}
        >
          <p>{OFFERS[confirmed].does(deployment)}</p>
        </Question>
      )}
      {asked !== undefined && confirmed === undefined && (
        <SwitchQuestion
          project={project}
          environment={environment}
          {...(asked === "promote" ? { to: deployment } : {})}
          onEnd={() => setAsked(undefined)}
        />
      )}
    </>
  );
}

/** Shows the progress or the outcome of the last actions on a deployment. */
export function DeploymentProgress({ deployment }: { readonly deployment: DeploymentView }): JSX.Element {
  const { id, project, environment } = deployment;
  return (
    <>
      <Doing deed={useDeed(`cancel ${id}`).deed} />
      <Doing deed={useDeed(`deployment ${id}`).deed} />
      <EnvironmentProgress project={project} environment={environment} />
    </>
  );
}
