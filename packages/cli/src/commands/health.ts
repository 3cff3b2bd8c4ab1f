import { countNoun, incidentCountsText, formatPause, formatBytes, type HealthInfo } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import { connectFlags, defineCommand, type CliCommand } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { formatTimeWithRelative } from "../output/format-time.ts";
import type { CliOutput } from "../output/output.ts";

export const health: CliCommand = defineCommand({
  description:
    "The exit code is 0 if the server is healthy, 1 if it has a problem (such as an unreachable deployment that an invocation needs), and " +
    "5 if no server responds. The loss of the last follower and open incidents are shown but do not affect the exit code; use holdfast incidents for that. With --live, the exit code is 1 only if the process must be " +
    "restarted. With --ready, it is 1 while the server is not accepting work, for example during startup, when its disk is full, or when its data is passive.",
  options: {
    live: { type: "boolean", help: "check only that the process is alive (liveness probe)" },
    ready: { type: "boolean", help: "check only that the server accepts work (readiness probe)" },
    local: {
      type: "boolean",
      help: "with --live or --ready, take the default address from the server's settings in the environment",
    },
    counts: { type: "boolean", help: "count invocations by status; can be slow with many invocations" },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast health", help: "check the server for problems" },
    { line: "holdfast health --live --local", help: "use as a container health check" },
    { line: "until holdfast health --ready; do sleep 1; done", help: "wait for the server to start" },
    {
      line: "holdfast health --counts --json | jq .invocations",
      help: "count the invocations in each status",
    },
  ],
  async run({ options, out, admin, environment }) {
    if (options.live === true || options.ready === true) {
      const state = options.ready === true ? "ready" : "live";
      const hasAddress = Boolean(options["admin-url"] ?? environment.variables["HOLDFAST_ADMIN_URL"]);
      if (options.local && !hasAddress)
        await (await import("../server/local-probe.ts")).probeLocalServer(state, environment);
      else await admin.probe(state);
      out.result({ status: "ok" }, () => out.print(`The server is ${state === "live" ? "alive" : "ready"}`));
      return ExitCode.ok;
    }
    if (options.local) throw usageError("--local requires --live or --ready");
    const info = await admin.health(options.counts ? { counts: true } : {});
    out.result(info, () => show(info, out));
    // A deliberate scale-down also causes this problem, and must not fail a deployment script.
    const problems = info.problems.filter(({ code }) => code !== "cluster-no-followers");
    return isHealthy({ ...info, problems }) ? ExitCode.ok : ExitCode.failed;
  },
});

function isHealthy({ status, problems }: HealthInfo): boolean {
  return status === "ok" && problems.length === 0;
}

/** The report's `status` ignores problems outside the server, but the exit code does not. */
function statusText({ status, problems, isPassive }: HealthInfo): string {
  if (status === "ok" && isPassive === true) return "passive";
  return status === "ok" && problems.length > 0
    ? `running, with ${countNoun(problems.length, "problem")}`
    : status;
}

function show(info: HealthInfo, out: CliOutput): void {
  const { startedAt, runningAttempts, deployments, memory, disk, invocations, partitions } = info;
  const incidents = incidentCountsText(info.incidents);
  const incidentStyle = info.incidents?.urgent === 0 ? "yellow" : "red";
  out.fields([
    [
      "Status",
      {
        text: statusText(info),
        style: !isHealthy(info) ? "red" : incidents === undefined ? "green" : "yellow",
      },
    ],
    [
      "Incidents",
      incidents === undefined
        ? undefined
        : { text: `${incidents}. Run holdfast incidents`, style: incidentStyle },
    ],
    ["Started", formatTimeWithRelative(startedAt, out.now)],
    ["Running attempts", String(runningAttempts)],
    ["Deployments", `${deployments.total} registered, ${deployments.unreachable} unreachable`],
    ["Memory", formatBytes(memory.residentBytes)],
    [
      "Disk",
      disk === undefined
        ? undefined
        : `${formatBytes(disk.usedBytes)} used, ${formatBytes(disk.freeBytes)} free`,
    ],
    ["Data", info.data && dataText(info.data)],
    ...partitions.map(
      ({ id, status: state, durablePosition, checkpointPosition }) =>
        [
          `Partition ${id}`,
          state === "unavailable"
            ? state
            : `${state === "active" && info.isPassive === true ? "running" : state}, durable up to log position ${durablePosition}, checkpoint at log position ${checkpointPosition}`,
        ] as const,
    ),
    ...Object.entries(invocations ?? {}).map(
      ([name, count]) => [`Invocations ${name}`, String(count)] as const,
    ),
    ...(info.pauses ?? []).map((rule) => ["Pause", { text: formatPause(rule), style: "yellow" }] as const),
    ...info.problems.map(({ message }) => ["Problem", { text: message, style: "red" }] as const),
  ]);
}

function dataText(data: NonNullable<HealthInfo["data"]>): string {
  const {
    invocationBytes: invocations,
    stateBytes: state,
    listBytes: lists,
    streamBytes: streams,
    eventBytes: events,
  } = data;
  return Object.entries({ invocations, state, lists, streams, events })
    .map(([kind, bytes]) => `${kind} ${formatBytes(bytes)}`)
    .join(", ");
}
