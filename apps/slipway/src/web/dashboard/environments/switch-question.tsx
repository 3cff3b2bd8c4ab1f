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
      perform(`Leading visitors to #${to.number}`, (api) =>
        api.promote(to.id, reason === undefined ? {} : { reason }),
      );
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
      title={target === undefined ? "Roll back?" : `Lead visitors to #${target.number}?`}
      yes={to === undefined ? "Roll back" : "Promote"}
      no="Leave it"
      isPossible={target !== undefined}
      takesReason
      onYes={answer}
      onEnd={onEnd}
    >
      {to === undefined && earlier.length > 1 && (
        <VersionChoice versions={earlier} chosen={target} onChoice={setChosen} />
      )}
      <p>These lead to {target === undefined ? "it" : `#${target.number}`} from then on:</p>
      <HostList hosts={place?.hosts ?? []} />
      <p>
        {live !== undefined &&
          `Now they lead to #${live.number}, which goes on until its last requests have ended. `}
        {target?.status === "stopped" &&
          `#${target.number} is stopped, and starts first. Until it answers, visitors stay where they are, or wait if it keeps files. `}
        {to === undefined && "What is being deployed at this moment will not go live by itself."}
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
            #{number}, which went live {shownMoment(liveAt ?? 0, Date.now())}
          </option>
        ))}
      </select>
    </label>
  );
}
