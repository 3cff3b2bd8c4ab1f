/** Lists a deployment's instances by region, and its workers. */
import { Badge, UserText, Section, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import type { InstanceStatus } from "../../../model/interfaces/region.ts";
import { workerLabel } from "../../../model/workers.ts";
import type { DeploymentDetail } from "../../../operations/views.ts";
import { RestartCount } from "../components/restart-count.tsx";
import { Timestamp, RelativeTime } from "../components/times.tsx";

const STATES: Readonly<Record<InstanceStatus, BadgeState>> = {
  starting: { word: "Starting", mark: "run" },
  healthy: { word: "Healthy", mark: "done" },
  unready: { word: "Not ready", mark: "retry" },
  restarting: { word: "Restarting", mark: "retry" },
  stopping: { word: "Stopping", mark: "stopped" },
};

export function InstanceList({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element | null {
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
          <UserText>{name}</UserText>
          {worker === undefined && index > 0 && `-${index}`}
        </b>{" "}
        <small>{worker === undefined ? "web" : <UserText>{`worker in ${region}`}</UserText>}</small>
      </span>
      <small>
        {startedAt !== undefined && (
          <>
            up <RelativeTime time={startedAt} />
          </>
        )}
        <RestartCount count={restarts} />
      </small>
      <Badge {...state} />
      {lastExit !== undefined && (
        <details open={status !== "healthy"}>
          <summary>
            Exited <Timestamp time={lastExit.at} />: <UserText>{lastExit.reason}</UserText>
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
