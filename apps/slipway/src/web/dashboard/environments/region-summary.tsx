/** The health of a deployment's instances: one row for each region and for each worker. */
import { Badge, linkTo, UserText, Section, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentDetail, RegionInstance } from "../../../operations/views.ts";
import { RestartCount } from "../components/restart-count.tsx";

export function RegionSummary({ deployment }: { readonly deployment: DeploymentDetail }): JSX.Element {
  const { project, environment, regions, instances, workers = [] } = deployment;
  return (
    <Section
      title="Instances"
      actions={<a href={linkTo(["projects", project, environment, "logs"])}>View logs</a>}
    >
      <ul class="lines instances">
        {regions.map((region) => (
          <Row
            key={region}
            name={region}
            kind="region"
            instances={instances.filter((each) => each.region === region)}
          />
        ))}
        {workers.map((worker) => (
          <Row key={`worker ${worker.name}`} name={worker.name} kind="worker" instances={worker.instances} />
        ))}
      </ul>
      {deployment.notes?.map((note) => (
        <p key={note} class="notice">
          <UserText>{note}</UserText>
        </p>
      ))}
    </Section>
  );
}

type RowProps = {
  readonly name: string;
  readonly kind: string;
  readonly instances: readonly RegionInstance[];
};

function Row({ name, kind, instances }: RowProps): JSX.Element {
  const healthy = instances.filter(({ status }) => status === "healthy").length;
  const restarts = instances.reduce((sum, each) => sum + each.restarts, 0);
  return (
    <li>
      <span>
        <b>
          <UserText>{name}</UserText>
        </b>{" "}
        <small>{kind}</small>
      </span>
      <small>
        {instances.length === 0 ? "No instances" : `${healthy} of ${instances.length} healthy`}
        <RestartCount count={restarts} />
      </small>
      <Badge {...toState(instances, healthy)} />
    </li>
  );
}

function toState(instances: readonly RegionInstance[], healthy: number): BadgeState {
  if (instances.length === 0) return { word: "Not running", mark: "stopped" };
  if (instances.every(({ status }) => status === "stopping")) return { word: "Stopping", mark: "stopped" };
  if (healthy === instances.length) return { word: "Healthy", mark: "done" };
  if (instances.every(({ status }) => status === "healthy" || status === "starting"))
    return { word: "Starting", mark: "run" };
  return healthy === 0 ? { word: "Failing", mark: "fail" } : { word: "Degraded", mark: "warn" };
}
