/** The charts that show an incident's symptom, around the time of the incident. */
import { MINUTE, type Incident, type IncidentKind } from "@holdfast/protocol";
import {
  rangeLengthMs,
  RANGE_PRESETS,
  Section,
  parseTimeRange,
  TimeRangePicker,
  type UiRoute,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { DiskChart } from "../history/queue-disk-charts.tsx";
import { ChartZoomRangeBar, CallTrafficCharts, type TrafficChartName } from "../history/traffic-charts.tsx";

const FAILING = ["failures", "throughput"] as const;
const WAITING = ["backlog", "throughput"] as const;
const SLOW = ["latency", "backlog"] as const;

const CHARTS: Readonly<Record<Exclude<IncidentKind, "disk">, readonly TrafficChartName[]>> = {
  failing: FAILING,
  poisoned: FAILING,
  rejected: FAILING,
  undo: FAILING,
  failed: FAILING,
  schedule: FAILING,
  "missed-events": FAILING,
  "doubled-trigger": FAILING,
  server: WAITING,
  queue: WAITING,
  backlog: WAITING,
  deadlock: WAITING,
  "paused-runs": WAITING,
  unserved: WAITING,
  pause: WAITING,
  callees: WAITING,
  "slow-step": SLOW,
  slowdown: SLOW,
};

type IncidentChartsProps = { readonly incident: Incident; readonly query: UiRoute["query"] };

export function IncidentCharts({ incident, query }: IncidentChartsProps): JSX.Element {
  const { kind, service, handler, since, healedAt } = incident;
  const isChosen = query["last"] !== undefined || query["from"] !== undefined;
  const range = isChosen ? parseTimeRange(query, "24h") : rangeAround(incident);
  const markers = [
    { at: Date.parse(since), name: "Incident began" },
    ...(healedAt === undefined ? [] : [{ at: Date.parse(healedAt), name: "Incident ended" }]),
  ];
  // The calls that wait behind a blocked handler can belong to any handler of the service.
  const isOfHandler = handler !== undefined && kind !== "disk" && CHARTS[kind] === FAILING;
  const subject = service === undefined ? {} : isOfHandler ? { service, handler } : { service };
  return (
    <Section
      title="Metrics"
      note={Object.values(subject).join("/") || "whole server"}
      actions={<TimeRangePicker range={range} />}
    >
      {isChosen && <ChartZoomRangeBar subject={subject} range={range} />}
      {kind === "disk" ? (
        <DiskChart range={range} markers={markers} />
      ) : (
        <CallTrafficCharts subject={subject} range={range} charts={CHARTS[kind]} markers={markers} />
      )}
    </Section>
  );
}

/** Returns a range that shows the whole incident, and at least a third as much time before it. */
function rangeAround({ kind, since, healedAt }: Incident): TimeRange {
  if (kind === "disk") return { last: "7d" };
  const began = Date.parse(since);
  if (healedAt === undefined) {
    const neededMs = ((Date.now() - began) * 4) / 3;
    return { last: RANGE_PRESETS.find((last) => rangeLengthMs({ last }) >= neededMs) ?? "30d" };
  }
  const marginMs = Math.max(10 * MINUTE, Math.round((Date.parse(healedAt) - began) / 2));
  return { from: began - marginMs, to: Date.parse(healedAt) + marginMs };
}
