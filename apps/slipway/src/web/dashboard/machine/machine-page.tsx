/** The page for the machine that runs Slipway: the instances in each region and the remaining capacity. */
import { Badge, errorText, Name, Section, shownCount, type State } from "@holdfast/ui";
import type { ComponentChildren, JSX } from "preact";

import type { MachineView } from "../../../operations/machine.ts";
import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";

const BYTES_PER_GB = 1_000_000_000;
/** Usage at or above this fraction is shown as a warning. */
const HIGH = 0.9;

export function MachinePage(): JSX.Element {
  const { value: machine, error } = useAnswer("machine", (api) => api.machine());
  if (machine === undefined) {
    return <Page title="Regions" summary={error === undefined ? undefined : errorText(error)} />;
  }
  const { regions, instances, disk } = machine;
  return (
    <Page title="Regions" summary={summaryOf(machine)} cli={["status"]}>
      <ul class="lines instances">
        {regions.map(({ name, instances: all, healthy, edge }) => (
          <li key={name}>
            <b>
              <Name>{name}</Name>
            </b>
            <small>
              {healthText(all, healthy)}
              {edge && `. ${edge.current} of ${edge.ready} ready edge replicas have the latest routes`}
            </small>
            <Badge {...(edge?.problem === undefined ? stateOf(all, healthy) : DEGRADED)} />
          </li>
        ))}
      </ul>
      {regions.map(
        ({ name, edge }) =>
          edge?.problem !== undefined && (
            <p key={name} class="notice">
              <Name>{`${name}: ${edge.problem}.`}</Name>
            </p>
          ),
      )}
      <Section title="Capacity of this machine">
        <dl class="card room">
          <Room name="Instances" used={instances.wanted} size={instances.max}>
            {shownCount(instances.wanted)} of {shownCount(instances.max)} in use
          </Room>
          <Room name="Disk (data directory)" used={disk.size - disk.free} size={disk.size}>
            {shownSize(disk.size - disk.free)} of {shownSize(disk.size)} in use
          </Room>
        </dl>
      </Section>
    </Page>
  );
}

function healthText(all: number, healthy: number): string {
  if (all === 0) return "No instances";
  if (healthy < all) return `${healthy} of ${all} ${all === 1 ? "instance" : "instances"} healthy`;
  return all === 1 ? "1 instance, healthy" : `${all} instances, all healthy`;
}

function stateOf(all: number, healthy: number): State {
  if (all === 0) return EMPTY;
  return healthy === all ? HEALTHY : DEGRADED;
}

const HEALTHY: State = { word: "Healthy", mark: "done" };
const DEGRADED: State = { word: "Degraded", mark: "warn" };
const EMPTY: State = { word: "Idle", mark: "idle" };

type RoomProps = {
  readonly name: string;
  readonly used: number;
  readonly size: number;
  readonly children: ComponentChildren;
};

function Room({ name, used, size, children }: RoomProps): JSX.Element {
  return (
    <div>
      <dt>{name}</dt>
      <dd>
        {children}
        <meter aria-label={name} max={size} high={HIGH * size} optimum={0} value={used} />
      </dd>
    </div>
  );
}

function summaryOf({ instances, disk }: MachineView): string {
  if (disk.free < (1 - HIGH) * disk.size) return "This machine's disk is almost full";
  if (instances.wanted >= instances.max) return "This machine has reached its instance limit";
  return "This machine has capacity available";
}

function shownSize(bytes: number): string {
  return `${shownCount(Math.floor(bytes / BYTES_PER_GB))} GB`;
}
