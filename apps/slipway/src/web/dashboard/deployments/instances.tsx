/** Lists a deployment's instances by region, and its workers. */
import { Name, StateMark, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import type { InstanceStatus } from "../../../model/interfaces/region.ts";
import { workerLabel } from "../../../model/workers.ts";
import type { DeploymentDetail } from "../../../operations/views.ts";
import { At, Since } from "../parts/times.tsx";

const STATES: Readonly<Record<InstanceStatus, State>> = {
  starting: { word: "Starting", mark: "run", tone: "run" },
  healthy: { word: "Healthy", mark: "done", tone: "calm" },
  unready: { word: "Not ready", mark: "retry", tone: "retry" },
  restarting: { word: "Restarting", mark: "retry", tone: "retry" },
  stopping: { word: "Stopping", mark: "pause", tone: "calm" },
};

export function Instances({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
  const instances = [deployment, ...(deployment.workers ?? [])].flatMap((each) => each.instances);
  if (instances.length === 0) return null;
  return (
    <>
      <h2>Instances</h2>
      <ul class="lines instances">
        {instances.map((instance) => (
          <InstanceRow key={`${instance.region} ${instance.worker} ${instance.index}`} instance={instance} />
        ))}
      </ul>
    </>
  );
}

type InstanceRowProps = { readonly instance: DeploymentDetail["instances"][number] };

function InstanceRow({ instance }: InstanceRowProps): JSX.Element {
  const { region, worker, index, status, restarts, startedAt, lastExit } = instance;
  const { mark, tone, word } = STATES[status];
  const name = worker === undefined ? region : workerLabel(worker, index);
  return (
    <li>
      <span class="step">
        <StateMark mark={mark} tone={tone} />{" "}
        <b>
          <Name>{name}</Name>
          {worker === undefined && index > 0 && ` ${index + 1}`}
        </b>
        <span class="note">
          {worker === undefined ? word : `Worker, ${status === "healthy" ? "running" : word.toLowerCase()}`}
          {startedAt !== undefined && (
            <>
              , started <Since time={startedAt} /> ago
            </>
          )}
        </span>
        {restarts > 0 && (
          <small>
            {restarts} {restarts === 1 ? "restart" : "restarts"}
          </small>
        )}
      </span>
      {lastExit !== undefined && (
        <details open={status !== "healthy"}>
          <summary>
            Exited <At time={lastExit.at} />: <Name>{lastExit.reason}</Name>
          </summary>
          {lastExit.lastLines.length > 0 && (
            <pre tabIndex={0} aria-label={`Last log lines of ${name}`} dir="ltr">
              {lastExit.lastLines.join("\n")}
            </pre>
          )}
        </details>
      )}
    </li>
  );
}
