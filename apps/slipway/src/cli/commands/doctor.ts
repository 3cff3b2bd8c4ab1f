import { exec } from "node:child_process";
import { existsSync, statfsSync } from "node:fs";
import { createServer } from "node:http";
import { dirname } from "node:path";
import { promisify } from "node:util";

import { formatDuration } from "@holdfast/sdk/v1";
import type { Command } from "commander";

import { buildahVersion, describeBuildah } from "../../builders/dockerfile/buildah-version.ts";
import type { BackupStatus } from "../../model/backup-status.ts";
import { errorSummary } from "../../model/error-messages.ts";
import { missingRegionText, unavailableWorkersText } from "../../model/missing-regions.ts";
import { passiveText } from "../../model/passive-status.ts";
import { replicaStatusText } from "../../model/replica-status.ts";
import { unexpectedStopText } from "../../model/unexpected-stop.ts";
import { tryListenOnPort } from "../../network/listen.ts";
import type { DoctorFinding } from "../../platform/check-external-services.ts";
import { readSlipwayConfig, type Config, type SettingFlags } from "../../platform/config.ts";
import { isProcessAlive, readSlipwayProcessInfo, type SlipwayProcessInfo } from "../../platform/data-lock.ts";
import { locateDatabase } from "../../platform/database/database-location.ts";
import { formatBackupStatus } from "../../text/backup-schedule-status.ts";
import { CliExitCode, type SlipwayCli, type CliActionWrapper } from "../command-context.ts";
import { findSlipwayServer, NotRunningError } from "../connection.ts";
import { abortOnStopSignal } from "../stop-signals.ts";

const BYTES_PER_GB = 1024 ** 3;
/** The approximate disk space that the build of a large application needs. */
const FREE_GB_MIN = 2;
const TOOL_TIMEOUT_MS = 10_000;
/** Display names for two `subject` values of findings. The original values remain in the JSON output for compatibility. */
const LABELS: Readonly<Record<string, string>> = { visitors: "edge proxy", commands: "control API" };

/** The programs that builds use, each with the advice to show if it is missing. */
const TOOLS = [
  { subject: "Node, sites", command: ["npm", "--version"], without: "install Node.js with npm" },
  {
    subject: "Python",
    command: ["python3", "--version"],
    without: "install Python 3 to build Python applications",
  },
  { subject: "Go", command: ["go", "version"], without: "install Go to build Go applications" },
  { subject: "git push", command: ["git", "--version"], without: "install git to deploy with git push" },
] as const;

const WINDOWS_LIMITS: DoctorFinding = skipped(
  "Windows",
  "unavailable: Python, containers, one-off commands, graceful shutdown of instances, the build memory limit. Use WSL for these.",
);

export function addDoctorCommand(program: Command, run: CliActionWrapper): void {
  program
    .command("doctor")
    .summary("check this machine's tools, disk, ports and connections")
    .description(
      "Check build tools, disk space, ports, and the configured database, bucket, registry and container engine. Without --build, this command changes nothing.",
    )
    .option("--build", "also run a test build in a Kubernetes Job, and then delete the Job")
    .action(
      run(async (context, { build }: { readonly build?: boolean }) => {
        const { caller, options } = context;
        const config = readSlipwayConfig(options as SettingFlags, caller.environment, caller.folder);
        const findings = [...(await runChecks(context, config))];
        if (build === true) {
          const finding = await testBuild(context, config, findings);
          if (finding === undefined) return CliExitCode.interrupted;
          findings.push(finding);
        }
        const { green, red } = context.caller.terminal.style;
        const markOf = ({ isFine, isSkipped }: DoctorFinding): string => {
          if (isSkipped === true) return "-";
          return isFine ? green("✓") : red("✗");
        };
        context.result(findings, () =>
          findings
            .map(
              (each) => `${markOf(each)} ${(LABELS[each.subject] ?? each.subject).padEnd(13)} ${each.text}`,
            )
            .join("\n"),
        );
        return findings.every(({ isFine }) => isFine) ? CliExitCode.ok : CliExitCode.failed;
      }),
    );
}

/** Returns undefined if a signal stopped the build. */
async function testBuild(
  { caller, options }: SlipwayCli,
  config: Config,
  earlier: readonly DoctorFinding[],
): Promise<DoctorFinding | undefined> {
  const { checkTestBuild } = await import("../../platform/check-external-services.ts");
  const stop = new AbortController();
  const stopListening = abortOnStopSignal(stop);
  const onLine = (line: string): void => void (options.json !== true && caller.printError(line));
  const finding = await checkTestBuild(config, earlier, { signal: stop.signal, onLine }).finally(
    stopListening,
  );
  if (!stop.signal.aborted) return finding;
  // The text says so if the Job could not be deleted.
  caller.printError(finding.text);
  return undefined;
}

async function runChecks(context: SlipwayCli, config: Config): Promise<readonly DoctorFinding[]> {
  const { dataDirectory, edgePort, controlPort } = config;
  const run = readSlipwayProcessInfo(dataDirectory);
  const isRunning = run !== undefined && isProcessAlive(run.pid);
  const { isEdgeRunning } = await import("../../platform/detached-processes.ts");
  const { checkExternalServices } = await import("../../platform/check-external-services.ts");
  const edge = {
    subject: "visitors",
    isFine: true,
    text: "serving traffic without Slipway; to stop it, run end-apps",
  };
  const checkEdge = async (): Promise<DoctorFinding> =>
    (await isEdgeRunning(dataDirectory)) ? edge : freePort("visitors", edgePort);
  return [
    ...findUnusedOptions(context, dataDirectory),
    ...(await findBuildTools(config)),
    freeSpace(dataDirectory),
    ...(await findDatabase(config, isRunning)),
    ...(await checkExternalServices(config)),
    ...(isRunning
      ? await serverFindings(context, dataDirectory)
      : [describeRestoreWindow(config.restoreWindowMs)]),
    ...(config.sharedLog === undefined ? await findBackups(dataDirectory) : []),
    isRunning
      ? { subject: "Slipway", isFine: true, text: describeProcess(run) }
      : { subject: "Slipway", isFine: true, text: `not running on ${dataDirectory}` },
    ...(isRunning ? [] : [await checkEdge(), await freePort("commands", controlPort)]),
  ];
}

/** Every command accepts --url and --token, but this command checks only the local machine. */
function findUnusedOptions({ options }: SlipwayCli, dataDirectory: string): readonly DoctorFinding[] {
  if (options.url === undefined && options.token === undefined) return [];
  const text = `doctor does not use --url or --token. It checks this machine and ${dataDirectory}`;
  return [skipped("remote server", text)];
}

function skipped(subject: string, text: string): DoctorFinding {
  return { subject, isFine: true, isSkipped: true, text };
}

function describeProcess({ pid, control }: SlipwayProcessInfo): string {
  return control === undefined ? `starting as process ${pid}` : `running as process ${pid} at ${control}`;
}

/**
 * Checks the external database. The embedded database needs no check. A running Slipway may have been started with database
 * settings that were not passed to this command.
 */
async function findDatabase(config: Config, isRunning: boolean): Promise<readonly DoctorFinding[]> {
  const subject = "database";
  if (config.sharedLog !== undefined) {
    const { checkInstallation } = await import("../../platform/replicas/installation.ts");
    return [{ subject, ...(await checkInstallation(config)) }];
  }
  const rows = locateDatabase(config.dataDirectory);
  if (config.database === undefined && rows.kind !== "mysql") return [];
  if (config.database === undefined && rows.kind === "mysql" && isRunning)
    return [skipped(subject, `${rows.address} was not checked, because --database is not set`)];
  const { checkDatabase } = await import("../../platform/database/check-database.ts");
  return [{ subject, ...(await checkDatabase(config, isRunning)) }];
}

/**
 * Only the running server knows its restore window, whether the edge replicas have its routes, which regions it lacks, and
 * what is stopped.
 */
async function serverFindings(context: SlipwayCli, data: string): Promise<readonly DoctorFinding[]> {
  const { caller } = context;
  try {
    // All findings describe the server on this data directory, so use that server's own URL and token. The user's URL and
    // token may belong to another server.
    const { client } = findSlipwayServer({ data }, {}, caller.folder);
    const { regions, replica, backups, passive, restoreWindowMs } = await client.withoutRetries().machine();
    const restores =
      passive === undefined
        ? describeRestoreWindow(restoreWindowMs)
        : { subject: "restores", isFine: false, text: passiveText(context.command("activate")) };
    const replicated =
      replica === undefined
        ? []
        : [
            { subject: "replica", isFine: true, text: replicaStatusText(replica) },
            ...describeBackups(backups),
          ];
    const lagging = regions.flatMap(({ name, edge }) =>
      edge?.problem === undefined ? [] : { subject: `routes ${name}`, isFine: false, text: edge.problem },
    );
    const unserved = (await client.projects())
      .flatMap(({ environments }) => environments)
      .flatMap(({ live = "", missingRegions = [], unavailableWorkers, isStoppedUnexpectedly }) => [
        ...missingRegions.map((name) => ({
          subject: `region ${name}`,
          isFine: false,
          text: missingRegionText(live),
        })),
        ...(unavailableWorkers === undefined
          ? []
          : [{ subject: "workers", isFine: false, text: unavailableWorkersText(live, unavailableWorkers) }]),
        ...(isStoppedUnexpectedly === true
          ? [{ subject: "deployment", isFine: false, text: unexpectedStopText(live) }]
          : []),
      ]);
    return [...replicated, ...lagging, ...unserved, restores];
  } catch (error) {
    // The process holds the data directory but has no API, because it is starting or running an offline backup or restore.
    if (error instanceof NotRunningError)
      return [skipped("regions", "not checked, because Slipway is not accepting requests yet")];
    return [{ subject: "regions", isFine: false, text: `not checked: ${errorSummary(error)}` }];
  }
}

/** Reports the state that Slipway last saved, which is also available while Slipway is stopped. */
async function findBackups(dataDirectory: string): Promise<readonly DoctorFinding[]> {
  const { readBackupStatus } = await import("../../platform/backup/status-file.ts");
  return describeBackups(readBackupStatus(dataDirectory));
}

function describeRestoreWindow(ms: number | undefined): DoctorFinding {
  const subject = "restores";
  if (ms !== undefined)
    return {
      subject,
      isFine: true,
      text: `restored data starts passive; the window is ${formatDuration(ms)}`,
    };
  return skipped(
    subject,
    "a restored copy would act as production. To make it start passive, set --restore-window, for example to 7d",
  );
}

function describeBackups(status: BackupStatus | undefined): readonly DoctorFinding[] {
  if (status === undefined) return [];
  const { isFine, lines } = formatBackupStatus(status, Date.now());
  return [{ subject: "backups", isFine, text: lines.join(" ") }];
}

async function findBuildTools({
  applications,
  builds,
  containers,
  kubernetes,
}: Config): Promise<readonly DoctorFinding[]> {
  if (applications === "images" || builds !== undefined) return [];
  const buildsImages = containers !== undefined || kubernetes.length > 0;
  if (process.platform === "win32") {
    const tools = TOOLS.filter(({ subject }) => subject !== "Python");
    return [...(await Promise.all(tools.map(findTool))), WINDOWS_LIMITS];
  }
  return Promise.all([...TOOLS.map(findTool), ...(buildsImages ? [findBuildah()] : [])]);
}

async function findTool({ subject, command, without }: (typeof TOOLS)[number]): Promise<DoctorFinding> {
  const [program, argument] = command;
  try {
    // Use a shell, because npm is a batch file on Windows.
    const { stdout } = await promisify(exec)(`${program} ${argument}`, { timeout: TOOL_TIMEOUT_MS });
    return { subject, isFine: true, text: `${program}: ${stdout.trim()}` };
  } catch {
    return { subject, isFine: false, text: `${program} was not found: ${without}` };
  }
}

async function findBuildah(): Promise<DoctorFinding> {
  const version = await buildahVersion(process.env).catch(() => undefined);
  const text = version ? describeBuildah(version) : "buildah was not found: install it to build Dockerfiles";
  return { subject: "Dockerfiles", isFine: version !== undefined, text };
}

function freeSpace(directory: string): DoctorFinding {
  let folder = directory;
  while (!existsSync(folder)) folder = dirname(folder);
  const { bavail, bsize } = statfsSync(folder);
  const free = (bavail * bsize) / BYTES_PER_GB;
  const isFine = free >= FREE_GB_MIN;
  const text = `${free.toFixed(1)} GB free for ${directory}${isFine ? "" : `: builds need ${FREE_GB_MIN} GB`}`;
  return { subject: "disk", isFine, text };
}

/** Checks whether a port is free. If it is in use, Slipway picks one of the following ports. */
async function freePort(what: string, port: number): Promise<DoctorFinding> {
  const server = createServer();
  const isFree = (await tryListenOnPort(server, port, "127.0.0.1")) !== undefined;
  server.close();
  const text = isFree
    ? `port ${port} is free`
    : `port ${port} is in use: Slipway will use the next free port`;
  return { subject: what, isFine: isFree, text };
}
