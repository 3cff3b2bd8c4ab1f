/** The confirmation dialog for a traffic switch. It shows the affected host names, and the old and new versions. */
import { Question, shownMoment } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { DeploymentView } from "../../../operations/views.ts";
import { useAnswer, useDeed, useDeployments } from "../frame/session.ts";
import { HostList } from "../parts/host-list.tsx";
import { useEarlierVersions } from "./earlier-versions.ts";

type SwitchQuestionProps = {
  readonly project: string;
  readonly environment: string;
  /** The target version. If undefined, the user chooses an earlier version. */
  readonly to?: DeploymentView;
  readonly onEnd: () => void;
};

export function SwitchQuestion({ project, environment, to, onEnd }: SwitchQuestionProps): JSX.Element {
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const { value: deployments } = useDeployments(project, environment);
  const { perform } = useDeed(`environment ${project} ${environment}`);
  const [chosen, setChosen] = useState<string>();
  const place = projects
    ?.find(({ name }) => name === project)
    ?.environments.find(({ name }) => name === environment);
  const live = deployments?.find(({ isLive }) => isLive);
  const earlier = useEarlierVersions(project, environment);
  const target = to ?? earlier.find(({ id }) => id === chosen) ?? earlier[0];

  const answer = (reason: string | undefined): void => {
    if (target === undefined) return;
    if (to !== undefined)
      perform(`Promoting #${to.number}`, (api) => api.promote(to.id, reason === undefined ? {} : { reason }));
    else {
      perform(`Rolling back to #${target.number}`, (api) =>
        api.rollBack(
          { project, environment },
          {
            to: target.id,
            ...(live === undefined ? {} : { seen: live.id }),
            ...(reason === undefined ? {} : { reason }),
          },
        ),
      );
    }
  };
  return (
    <Question
      title={target === undefined ? "Roll back?" : `Switch traffic to #${target.number}?`}
      yes={to === undefined ? "Roll back" : "Promote"}
      no="Cancel"
      isPossible={target !== undefined}
      takesReason
      onYes={answer}
      onEnd={onEnd}
    >
      {to === undefined && earlier.length > 1 && (
        <VersionChoice versions={earlier} chosen={target} onChoice={setChosen} />
      )}
      <p>
        These addresses will route to {target === undefined ? "the selected version" : `#${target.number}`}:
      </p>
      <HostList hosts={place?.hosts ?? []} />
      <p>
        {live !== undefined &&
          `They currently route to #${live.number}, which keeps running until its in-flight requests finish. `}
        {target?.status === "stopped" &&
          `#${target.number} is stopped and will be started first. Until it is healthy, traffic stays on the current version. If the application has persistent files, requests are held instead. `}
        {to === undefined && "In-flight deployments will not go live automatically."}
      </p>
    </Question>
  );
}

type VersionChoiceProps = {
  readonly versions: readonly DeploymentView[];
  readonly chosen: DeploymentView | undefined;
  readonly onChoice: (id: string) => void;
};

function VersionChoice({ versions, chosen, onChoice }: VersionChoiceProps): JSX.Element {
  return (
    <label>
      Version{" "}
      <select value={chosen?.id} onChange={({ currentTarget }) => onChoice(currentTarget.value)}>
        {versions.map(({ id, number, liveAt }) => (
          <option key={id} value={id}>
            #{number} (went live {shownMoment(liveAt ?? 0, Date.now())})
          </option>
        ))}
      </select>
    </label>
  );
}
