/** Lists a deployment's instances by region, and its workers. */
import { Badge, Name, Section, type State } from "@holdfast/ui";
import type { JSX } from "preact";

import type { InstanceStatus } from "../../../model/interfaces/region.ts";
import { workerLabel } from "../../../model/workers.ts";
import type { DeploymentDetail } from "../../../operations/views.ts";
import { Restarts } from "../parts/restarts.tsx";
import { At, Since } from "../parts/times.tsx";

const STATES: Readonly<Record<InstanceStatus, State>> = {
  starting: { word: "Starting", mark: "run" },
  healthy: { word: "Healthy", mark: "done" },
  unready: { word: "Not ready", mark: "retry" },
  restarting: { word: "Restarting", mark: "retry" },
  stopping: { word: "Stopping", mark: "stopped" },
};

export function Instances({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
  const instances = [deployment, ...(deployment.workers ?? [])].flatMap((each) => each.instances);
  if (instances.length === 0) return null;
  const workers = instances.length - deployment.instances.length;
  return (
    <Section
      title="Instances"
      note={`${deployment.instances.length} web${workers === 0 ? "" : `, ${workers} ${workers === 1 ? "worker" : "workers"}`}`}
    >
      <ul class="lines instances">
        {instances.map((instance) => (
          <InstanceRow key={`${instance.region} ${instance.worker} ${instance.index}`} instance={instance} />
        ))}
      </ul>
    </Section>
  );
}

type InstanceRowProps = { readonly instance: DeploymentDetail["instances"][number] };

function InstanceRow({ instance }: InstanceRowProps): JSX.Element {
  const { region, worker, index, status, restarts, startedAt, lastExit } = instance;
  const state =
    worker !== undefined && status === "healthy" ? { ...STATES.healthy, word: "Running" } : STATES[status];
  const name = worker === undefined ? region : workerLabel(worker, index);
  return (
    <li>
      <span>
        <b>
          <Name>{name}</Name>
          {worker === undefined && index > 0 && `-${index}`}
        </b>{" "}
        <small>{worker === undefined ? "web" : <Name>{`worker in ${region}`}</Name>}</small>
      </span>
      <small>
        {startedAt !== undefined && (
          <>
            up <Since time={startedAt} />
          </>
        )}
        <Restarts count={restarts} />
      </small>
      <Badge {...state} />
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
