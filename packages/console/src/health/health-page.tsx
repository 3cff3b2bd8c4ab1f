/** The server's health page: log and checkpoint, disk and memory, versions, and non-default settings. */
import type { AdminClient, ClusterInfo, ConfigEntryInfo, HealthInfo, VersionInfo } from "@holdfast/client";
import {
  incidentCountsText,
  formatBytes,
  formatDuration,
  escapeLine,
  formatSetting,
} from "@holdfast/protocol";
import {
  DetailList,
  hrefTo,
  SafeText,
  Section,
  formatCount,
  parseTimeRange,
  TimeRangePicker,
  ZoomBar,
  type DetailRow,
  type UiRoute,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { TimestampLabel } from "../components/inline-labels.tsx";
import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { BarWithLegend, type BarSegment } from "../components/stacked-bar.tsx";
import { DiskChart } from "../history/queue-disk-charts.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ClusterServersPanel } from "./cluster-servers.tsx";

const EVERY_MS = 2_000;

const SOURCES: Readonly<Record<ConfigEntryInfo["source"], string>> = {
  default: "nowhere",
  file: "the configuration file",
  environment: "an environment variable",
  argument: "a command-line argument",
};

type HealthData = {
  readonly health: HealthInfo;
  readonly version: VersionInfo;
  readonly changed: readonly ConfigEntryInfo[];
  /** Undefined if the server does not share its log. */
  readonly cluster: ClusterInfo | undefined;
};

async function fetchHealthData(admin: AdminClient): Promise<HealthData> {
  const [health, version, config] = await Promise.all([admin.health(), admin.version(), admin.config()]);
  const changed = config.filter(({ source }) => source !== "default");
  const isShared = changed.some(({ key }) => key === "log.url");
  return { health, version, changed, cluster: isShared ? await admin.cluster() : undefined };
}

export function HealthPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => fetchHealthData(admin), [], EVERY_MS);
  const { value, at = 0, refetch } = response;
  if (value === undefined)
    return loadingPage(response, { title: "Health", failed: "Could not load server health" });
  const { health, version, changed, cluster } = value;
  // With several partitions, the server list shows the leader of each.
  const leader = cluster?.partitions === undefined ? cluster?.servers[0]?.name : undefined;
  return (
    <ConsolePage title="Health" summary={summarize(health)} commands={{ cli: ["health"], path: "/health" }}>
      <DetailList rows={healthDetails(health, leader, at)} />
      {cluster !== undefined && <ClusterServersPanel cluster={cluster} now={at} onDone={refetch} />}
      {health.disk !== undefined && <Disk disk={health.disk} query={query} />}
      <h2>Versions</h2>
      <DetailList rows={versionDetails(version)} />
      <h2>
        Changed settings <span>{changed.length}</span>
      </h2>
      {changed.length === 0 ? (
        <p class="card soft">All settings have their default values.</p>
      ) : (
        <Settings changed={changed} />
      )}
    </ConsolePage>
  );
}

/** Returns the summary. It only counts the problems, because the frame lists them above the heading on every page. */
function summarize({ status, problems, incidents, isPassive }: HealthInfo): string {
  if (status !== "ok") return `The server is ${status}`;
  if (isPassive === true) return "The server is passive";
  const open = incidentCountsText(incidents);
  if (problems.length === 0)
    return open === undefined ? "The server is healthy" : `The server is running, with ${open}`;
  return problems.length === 1
    ? "The server is running, with 1 problem"
    : `The server is running, with ${problems.length} problems`;
}

function versionDetails({
  version,
  build,
  storageFormat,
  runtime,
  restateProtocol,
  ingressUrl,
}: VersionInfo): readonly DetailRow[] {
  return [
    ["Holdfast", version],
    ["Build", build],
    ["Storage format", storageFormat?.toString()],
    ["Runtime", runtime],
    ["Restate protocol versions", restateProtocol.join(", ")],
    ["Ingress URL", ingressUrl === "" ? "none (embedded engine)" : ingressUrl],
  ];
}

/** Returns the rows of the health table. In a cluster, the rows describe the leader, whose name is `leader`. */
function healthDetails(health: HealthInfo, leader: string | undefined, now: number): readonly DetailRow[] {
  const { startedAt, runningAttempts, deployments, memory, partitions } = health;
  // Each partition has its own log positions.
  const log = partitions.length === 1 ? partitions[0] : undefined;
  const active = partitions.filter(({ status }) => status === "active").length;
  const running = hrefTo(["invocations"], { status: "running" });
  const deployed = (
    <>
      <a href={hrefTo(["services"])}>{formatCount(deployments.total)}</a>
      {deployments.unreachable > 0 && `, ${formatCount(deployments.unreachable)} unreachable`}
    </>
  );
  return [
    ["Leader", leader === undefined ? undefined : <SafeText>{leader}</SafeText>],
    ["Started", <TimestampLabel at={startedAt} now={now} />],
    ["Memory", formatBytes(memory.residentBytes)],
    ["Partitions", log === undefined ? `${active} of ${partitions.length} active` : undefined],
    ["Durable log position", log && formatCount(log.durablePosition)],
    ["Batches not yet durable", log && formatCount(log.appliedPosition - log.durablePosition)],
    ["Batches since checkpoint", log && formatCount(log.durablePosition - log.checkpointPosition)],
    ["Running attempts", <a href={running}>{formatCount(runningAttempts)}</a>],
    ["Deployments", deployed],
    ["Restore window", restoreWindowText(health.restoreWindowMs)],
  ];
}

function restoreWindowText(ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined;
  return ms > 0
    ? formatDuration(ms)
    : "None. Set backup.restoreWindow, so that a restore neither repeats transactions nor loses outbox rows";
}

type DiskProps = { readonly disk: NonNullable<HealthInfo["disk"]>; readonly query: UiRoute["query"] };

function Disk({ disk: { usedBytes, logBytes, freeBytes }, query }: DiskProps): JSX.Element {
  const range = parseTimeRange(query, "7d");
  const parts: readonly BarSegment[] = [
    { title: "Log", fill: "run", amount: logBytes },
    { title: "Checkpoint and other data", fill: "ask", amount: Math.max(0, usedBytes - logBytes) },
    { title: "Free", fill: "rest", amount: freeBytes },
  ];
  return (
    <Section title="Disk" actions={<TimeRangePicker range={range} presets={["24h", "7d", "30d"]} />}>
      <div class="card disk-use">
        <BarWithLegend parts={parts} format={formatBytes} />
      </div>
      <ZoomBar range={range} />
      <DiskChart range={range} freeBytes={freeBytes} />
    </Section>
  );
}

function Settings({ changed }: { readonly changed: readonly ConfigEntryInfo[] }): JSX.Element {
  return (
    <ul class="lines">
      {changed.map(({ key, value, unit, source, meaning, default: defaultValue }) => (
        <li key={key}>
          <code>
            {key} = {escapeLine(formatSetting(value, unit))}
          </code>
          <span class="more">
            {meaning}. Set by {SOURCES[source]}
            {defaultValue !== undefined &&
              ` (default: ${defaultValue === "" ? "empty" : escapeLine(formatSetting(defaultValue, unit))})`}
          </span>
        </li>
      ))}
    </ul>
  );
}
