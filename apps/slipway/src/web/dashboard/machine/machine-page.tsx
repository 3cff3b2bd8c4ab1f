/** The page for the machine that runs Slipway: the instances in each region and the remaining capacity. */
import { errorText, Name, shownCount, StateMark } from "@holdfast/ui";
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
    return (
      <Page title="Machine" heading="This machine">
        <p class="lead">{error !== undefined && errorText(error)}</p>
      </Page>
    );
  }
  const { regions, instances, disk } = machine;
  return (
    <Page title="Machine" heading={headingOf(machine)}>
      <dl class="room">
        <Room name="Instances" used={instances.wanted} size={instances.max}>
          {shownCount(instances.wanted)} of {shownCount(instances.max)} in use
        </Room>
        <Room name="Disk (data directory)" used={disk.size - disk.free} size={disk.size}>
          {shownSize(disk.free)} of {shownSize(disk.size)} free
        </Room>
      </dl>
      <h2>Regions</h2>
      <ul class="lines">
        {regions.map(({ name, instances: all, healthy }) => (
          <li key={name}>
            <span class="step">
              <StateMark {...(healthy === all ? FINE : UNWELL)} />
              <b>
                <Name>{name}</Name>
              </b>
              <span class="note">{healthText(all, healthy)}</span>
            </span>
          </li>
        ))}
      </ul>
    </Page>
  );
}

function healthText(all: number, healthy: number): string {
  if (all === 0) return "No instances";
  if (healthy < all) return `${healthy} of ${all} ${all === 1 ? "instance" : "instances"} healthy`;
  return all === 1 ? "1 instance, healthy" : `${all} instances, all healthy`;
}

const FINE = { mark: "done", tone: "calm" } as const;
const UNWELL = { mark: "retry", tone: "retry" } as const;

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

function headingOf({ instances, disk }: MachineView): string {
  if (disk.free < (1 - HIGH) * disk.size) return "This machine's disk is almost full";
  if (instances.wanted >= instances.max) return "This machine has reached its instance limit";
  return "This machine has capacity available";
}

function shownSize(bytes: number): string {
  return `${shownCount(Math.floor(bytes / BYTES_PER_GB))} GB`;
}
