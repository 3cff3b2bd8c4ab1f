/** Lists a deployment's steps with all their attempts, followed by the upcoming steps. */
import { Name, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentDetail, StepView } from "../../../operations/views.ts";
import { isUnderWay } from "../parts/deployment-state.ts";
import { At, Took } from "../parts/times.tsx";

const NAMES: Readonly<Record<string, string>> = {
  upload: "Upload",
  build: "Build",
  unpack: "Unpack",
  release: "Release command",
  "long requests": "Drain long-running requests",
  "slipway run": "Wait for running commands",
  "end workers": "Stop previous workers",
  end: "Stop previous version",
  start: "Start",
  visit: "Test request",
  switch: "Switch traffic",
};
const MARKS: Readonly<Record<StepView["status"], Pick<State, "mark" | "tone">>> = {
  begun: { mark: "run", tone: "run" },
  done: { mark: "done", tone: "calm" },
  failed: { mark: "fail", tone: "stop" },
};

export function Steps({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
  const { steps, regions } = deployment;
  const names = [...new Set(steps.map(({ name }) => name))];
  const healthy = regions.map((region) => `healthy ${region}`);
  const first = deployment.source.kind === "image" ? ["image"] : ["upload", "build"];
  const all = [...first, "start", ...healthy, "visit", "switch"];
  const ahead = isUnderWay(deployment) ? all.filter((name) => !names.includes(name)) : [];
  if (names.length + ahead.length === 0) return null;
  return (
    <>
      <h2>Steps</h2>
      <ol class="lines steps">
        {names.map((name) => (
          <Step
            key={name}
            name={name}
            attempts={steps.filter((step) => step.name === name)}
            isOver={!isUnderWay(deployment) && deployment.status !== "deploying"}
          />
        ))}
        {ahead.map((name) => (
          <li key={name} class="ahead">
            <span class="step">
              <StateMark mark="wait" tone="calm" /> <b>{shownName(name)}</b>
            </span>
          </li>
        ))}
      </ol>
    </>
  );
}

type StepProps = {
  readonly name: string;
  readonly attempts: readonly StepView[];
  /** True if the deployment has finished, so a step that had started is no longer running. */
  readonly isOver: boolean;
};

function Step({ name, attempts, isOver }: StepProps): JSX.Element {
  const last = attempts.at(-1);
  return (
    <li>
      {last !== undefined && <Attempt name={shownName(name)} step={last} isOver={isOver} />}
      {attempts.length > 1 && (
        <details>
          <summary>
            {attempts.length - 1} earlier {attempts.length === 2 ? "attempt" : "attempts"}
          </summary>
          <ol>
            {attempts.slice(0, -1).map((step) => (
              <li key={step.attempt}>
                <Attempt name={`Attempt ${step.attempt}`} step={step} isOver={isOver} />
              </li>
            ))}
          </ol>
        </details>
      )}
    </li>
  );
}

type AttemptProps = { readonly name: string; readonly step: StepView; readonly isOver: boolean };

function Attempt({ name, step, isOver }: AttemptProps): JSX.Element {
  const { status, begunAt, endedAt, note } = step;
  const isCut = status === "begun" && isOver;
  const { mark, tone } = isCut ? { mark: "off" as const, tone: "calm" as const } : MARKS[status];
  return (
    <span class="step">
      <StateMark mark={mark} tone={tone} /> <b>{name}</b>
      <span class="note">{note !== undefined && <Name>{note}</Name>}</span>
      <small>
        {isCut ? "not finished, " : <Took from={begunAt} to={endedAt} />} <At time={begunAt} />
      </small>
    </span>
  );
}

function shownName(name: string): string {
  const [, region] = /^healthy (.+)$/s.exec(name) ?? [];
  return region === undefined ? (NAMES[name] ?? name) : `Health check in ${region}`;
}
