/** The confirmation dialog for a traffic switch. It shows the affected host names, and the old and new versions. */
import { Question, shownMoment } from "@holdfast/ui";
import type { JSX, TargetedKeyboardEvent } from "preact";
import { useRef, useState } from "preact/hooks";

import type { DeploymentView } from "../../../operations/views.ts";
import { useAnswer, useEnvironmentDeed, useDeployments } from "../frame/session.ts";
import { HostList } from "../parts/host-list.tsx";
import { SourceText } from "../parts/source-text.tsx";
import { performSwitch } from "./actions.ts";
import { useEarlierVersions } from "./earlier-versions.ts";
import { RolledBack } from "./rolled-back.tsx";

type SwitchQuestionProps = {
  readonly project: string;
  readonly environment: string;
  /** The version to promote. If undefined, the dialog rolls back. */
  readonly to?: DeploymentView;
  /** The ID of the earlier version to roll back to. If undefined, the user can choose one. */
  readonly backTo?: string;
  readonly onEnd: () => void;
};

export function SwitchQuestion(props: SwitchQuestionProps): JSX.Element {
  const { project, environment, to, backTo, onEnd } = props;
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const { value: deployments } = useDeployments(project, environment);
  const { perform } = useEnvironmentDeed(project, environment);
  const [chosen, setChosen] = useState(backTo);
  const place = projects
    ?.find(({ name }) => name === project)
    ?.environments.find(({ name }) => name === environment);
  const live = deployments?.find(({ isLive }) => isLive);
  // The live version can be older than the listed deployments.
  const seen = live?.id ?? place?.live;
  const earlier = useEarlierVersions(project, environment);
  // The dialog keeps the versions that it showed first. Otherwise, a deployment that goes live meanwhile would change the target.
  const first = useRef<{ readonly target: string | undefined; readonly live: string | undefined }>(undefined);
  if (deployments !== undefined && place !== undefined && (to ?? earlier[0]) !== undefined)
    first.current ??= { target: earlier[0]?.id, live: seen };
  const target = to ?? earlier.find(({ id }) => id === (chosen ?? first.current?.target));
  const isOutdated = first.current !== undefined && first.current.live !== seen;

  const answer = (reason: string | undefined): void => {
    if (target === undefined) return;
    const why = reason === undefined ? {} : { reason };
    const rollback = { to: target.id, ...(seen === undefined ? {} : { seen }), ...why };
    performSwitch(perform, `${to === undefined ? "Rolling back to" : "Promoting"} #${target.number}`, {
      project,
      environment,
      target: target.id,
      send: (api) =>
        to === undefined
          ? api.rollBack({ project, environment }, rollback)
          : api.promote(to.id, { seen: seen ?? null, ...why }),
    });
  };
  return (
    <Question
      title={
        target === undefined
          ? "Roll back?"
          : `${to === undefined ? "Roll back" : "Switch traffic"} to #${target.number}?`
      }
      yes={to === undefined ? "Roll back" : "Promote"}
      no="Cancel"
      isPossible={target !== undefined && first.current !== undefined && !isOutdated}
      takesReason
      onYes={answer}
      onEnd={onEnd}
    >
      {isOutdated && (
        <p class="notice stop" role="alert">
          The live version has changed since you opened this dialog. Close the dialog and check the
          deployments.
        </p>
      )}
      {to === undefined && backTo === undefined && earlier.length > 1 && (
        <VersionChoice versions={earlier} chosen={target} onChoice={setChosen} />
      )}
      {target !== undefined && (
        <p>
          <span class="soft">Source:</span> <SourceText source={target.source} />
          <RolledBack deployment={target} class="retry" />
        </p>
      )}
      <Effects hosts={place?.hosts ?? []} live={live} target={target} />
    </Question>
  );
}

type EffectsProps = {
  readonly hosts: readonly string[];
  readonly live: DeploymentView | undefined;
  readonly target: DeploymentView | undefined;
};

function Effects({ hosts, live, target }: EffectsProps): JSX.Element {
  return (
    <>
      <p>
        These addresses will route to {target === undefined ? "the selected version" : `#${target.number}`}:
      </p>
      <HostList hosts={hosts} />
      <p class="more">
        {live !== undefined &&
          `They currently route to #${live.number}, which keeps running until its in-flight requests finish. `}
        {target?.status === "stopped" &&
          `#${target.number} is stopped and will be started first. Until it is healthy, traffic stays on the current version. If the application has persistent files, requests are held instead. `}
        In-flight deployments will not go live automatically.
      </p>
    </>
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
      <select
        onKeyDown={confirmOnEnter}
        value={chosen?.id}
        onChange={({ currentTarget }) => onChoice(currentTarget.value)}
      >
        {versions.map(({ id, number, liveAt }) => (
          <option key={id} value={id}>
            #{number} (went live {shownMoment(liveAt ?? 0, Date.now())})
          </option>
        ))}
      </select>
    </label>
  );
}

/** Browsers submit a form on Enter in a text field, but not in a list. */
function confirmOnEnter(event: TargetedKeyboardEvent<HTMLSelectElement>): void {
  if (event.key !== "Enter") return;
  event.preventDefault();
  // The key repeats if the user is still holding it after opening the dialog. A click has no effect on a disabled button.
  if (!event.repeat) event.currentTarget.form?.querySelector<HTMLButtonElement>("button.main")?.click();
}
