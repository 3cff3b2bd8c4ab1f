/** The actions currently available for a deployment. Each button has a description of its effect. */
import { goTo } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { DeploymentAction } from "../../../model/gate.ts";
import type { DeploymentDetail, DeploymentView } from "../../../operations/views.ts";
import type { SlipwayClient } from "../../api/client.ts";
import { SwitchQuestion } from "../environments/switch-question.tsx";
import { useDeed } from "../frame/session.ts";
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
    name: "Stop",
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
  const place = useDeed(`environment ${project} ${environment}`);
  // The cancellation is tracked separately, so that the user can cancel a request that is still pending on this page.
  const cancellation = useDeed(`cancel ${id}`);
  const [asked, setAsked] = useState<"promote" | "rollback">();
  const isOff = isBusy(own.deed) || isBusy(place.deed);

  const begin = (action: DeploymentAction): void => {
    if (action === "rollback" || (action === "promote" && !isLive)) {
      setAsked(action);
      return;
    }
    const { words } = OFFERS[action];
    if (action === "redeploy") {
      let made: string | undefined;
      own.perform(
        words,
        async (api) => {
          made = (await api.redeploy(id)).id;
        },
        () => made !== undefined && goTo(["deployments", made]),
      );
    } else (action === "cancel" ? cancellation : own).perform(words, (api) => carryOut(api, action, id));
  };
  return (
    <>
      <ul class="offers">
        {actions.map((action) => {
          const { name, does } = OFFERS[action];
          return (
            <li key={action}>
              <button
                disabled={action === "cancel" ? isBusy(cancellation.deed) : isOff}
                onClick={() => begin(action)}
              >
                {name}
              </button>
              <span>{does(deployment)}</span>
            </li>
          );
        })}
      </ul>
      <Doing deed={cancellation.deed ?? own.deed ?? place.deed} />
      {asked !== undefined && (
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

function carryOut(
  api: SlipwayClient,
  action: Exclude<DeploymentAction, "rollback" | "redeploy">,
  id: string,
): Promise<unknown> {
  switch (action) {
    case "cancel":
      return api.cancel(id);
    case "promote":
      return api.promote(id);
    case "stop":
      return api.stopDeployment(id);
    case "wake":
      return api.wakeDeployment(id);
  }
}
