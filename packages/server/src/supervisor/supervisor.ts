/** Runs a server with several partitions. Each partition is a process, and the supervisor only owns the ports. */

import { randomBytes } from "node:crypto";

import { COORDINATOR } from "@holdfast/engine";
import { HoldfastError, MINUTE } from "@holdfast/protocol";
import { partitionDirectory, requireNoObstacle } from "@holdfast/storage/data-directory";
import { lockDirectory, NodeDisk } from "@holdfast/storage/internals";

import { innerFetch } from "../admin/inner-fetch.ts";
import { systemClock } from "../base/clock.ts";
import { forwarding } from "../cluster/forwarding.ts";
import { LeaderWatch } from "../cluster/leader-watch.ts";
import { PeerClient } from "../cluster/peer-link.ts";
import { urlOf } from "../http/http-server.ts";
import { ReceiveBudget } from "../http/receive-budget.ts";
import { identityKey, identityKeyPath } from "../invoker/identity-key.ts";
import type { LogLine } from "../logging/log-line.ts";
import type { Recovery } from "../partition/processor.ts";
import type { Config } from "../server/config.ts";
import { logStarted } from "../server/log-events.ts";
import { partitionConfig } from "../server/partition-config.ts";
import { closeServer, type RunningServer, type ServerOptions } from "../server/running-server.ts";
import { accessRules, adminHosts } from "../server/served-engine.ts";
import { prepare, sinkOf } from "../server/server.ts";
import { openLayout } from "../server/stored-layout.ts";
import type { Port } from "./process-messages.ts";
import { SharedPort } from "./shared-port.ts";
import { SupervisedPartition, type PartitionProgram, type SupervisedParts } from "./supervised-partition.ts";

/** The supervisor logs these events once for the whole server. */
const SERVER_EVENTS: ReadonlySet<string> = new Set(["started", "stopping", "stopped"]);

export type SupervisorOptions = Pick<ServerOptions, "config" | "onLog" | "onWarning"> & {
  readonly program: PartitionProgram;
};

export type RunningSupervisor = Omit<RunningServer, "engine"> & {
  /** The sum over all partitions. */
  readonly recovery: Recovery;
  /** The process ID of each partition. It is undefined while the process is being replaced. */
  readonly pids: ReadonlyArray<number | undefined>;
};

/** Resolves when every partition is ready. Rejects with `PartitionStartError` if one of them cannot start. */
export async function startSupervisor(options: SupervisorOptions): Promise<RunningSupervisor> {
  const begun = performance.now();
  const { config, log } = prepare(options);
  const { values } = config;
  refuseUnsupported(values);
  await using opened = new AsyncDisposableStack();
  opened.defer(() => log.close());
  requireNoObstacle(values.data);
  new NodeDisk().makeDirectory(values.data);
  const lock = await lockDirectory(values.data);
  opened.defer(() => lock.release());
  const partitions: SupervisedPartition[] = [];
  opened.defer(async () => {
    await Promise.all(partitions.map((each) => each.stop(values["session.drainTimeout"] + MINUTE)));
  });
  const listen = async (
    name: Port,
    candidates: () => readonly SupervisedPartition[],
  ): Promise<SharedPort> => {
    const address = { host: values[`${name}.host`], port: values[`${name}.port`] };
    return opened.adopt(await SharedPort.listen(name, address, candidates, log.defect), (port) =>
      port.close(),
    );
  };
  const ingress = await listen("ingress", () => preferReady(partitions));
  const admin = await listen("admin", () => partitions.slice(COORDINATOR, COORDINATOR + 1));
  const { generation, ...layout } = openLayout(config);
  // Create the key now, because the processes would race to create different ones.
  if (values["identity.sign"] === "on")
    identityKey(values["identity.keyFile"] || identityKeyPath(values.data));
  const secret = randomBytes(32);
  const coordinator = new LeaderWatch(systemClock);
  const write = sinkOf(options);
  const server = { program: options.program, log, write, partitions, coordinator, ports: [admin, ingress] };
  for (let partition = 0; partition < layout.count; partition++) {
    const placement = { ...layout, partition };
    const data = partitionDirectory(values.data, generation, partition);
    const own = { data, "ingress.port": ingress.port, "admin.port": admin.port };
    partitions.push(
      supervise({ config: partitionConfig(config, placement, own), placement, secret }, server),
    );
  }
  const recoveries = await Promise.all(partitions.map(({ started }) => started));
  const sum = (field: keyof Recovery): number => recoveries.reduce((total, each) => total + each[field], 0);
  const recovery = { records: sum("records"), continued: sum("continued") };
  const client = opened.adopt(new PeerClient(secret), (part) => part.close());
  const running = opened.move();
  const urlFor = (name: Port, { port }: SharedPort): string =>
    urlOf(values[`${name}.host`], port, values[`${name}.tls.certFile`] !== "");
  const where = {
    ingressUrl: urlFor("ingress", ingress),
    adminUrl: urlFor("admin", admin),
    data: values.data,
  };
  logStarted(log, { ...recovery, ...where, ms: performance.now() - begun });
  return {
    ...where,
    recovery,
    cluster: undefined,
    get pids() {
      return partitions.map(({ pid }) => pid);
    },
    adminFetch: coordinatorFetch(values, { watch: coordinator, client, onDefect: log.defect }),
    close: () => closeServer(log, running),
  };
}

type Server = Pick<SupervisedParts, "program" | "log"> & {
  readonly write: (line: LogLine) => void;
  readonly partitions: readonly SupervisedPartition[];
  readonly coordinator: LeaderWatch;
  readonly ports: readonly SharedPort[];
};

/** Starts a partition, and connects it to the rest of the server. */
function supervise(start: SupervisedParts["start"], server: Server): SupervisedPartition {
  const { program, log, partitions } = server;
  const number = start.placement.partition;
  const partition: SupervisedPartition = new SupervisedPartition({
    program,
    start,
    log,
    onLog: (line) => {
      if (!SERVER_EVENTS.has(line.kind)) server.write(ofPartition(line, number));
    },
    onLoaded: () => {
      for (const other of partitions)
        partition.tell({ kind: "leader", partition: other.number, ...other.leader });
    },
    onLeader: () => {
      if (number === COORDINATOR) server.coordinator.update(partition.leader);
      for (const other of partitions) other.tell({ kind: "leader", partition: number, ...partition.leader });
    },
    onFree: () => {
      for (const port of server.ports) port.distribute();
    },
  });
  return partition;
}

function refuseUnsupported(values: Config): void {
  const key = (["log.url", "ids.formerSecret"] as const).find((each) => values[each] !== "");
  if (key === undefined) return;
  const message = `${key} cannot be used with several partitions`;
  throw new HoldfastError("config-invalid", {}, { message, hint: `Remove ${key}, or use one partition.` });
}

/** A process that is still loading its data gets connections only if no process is ready, so that probes are answered. */
function preferReady(partitions: readonly SupervisedPartition[]): readonly SupervisedPartition[] {
  const ready = partitions.filter(({ isReady }) => isReady);
  return ready.length > 0 ? ready : partitions;
}

function ofPartition(line: LogLine, partition: number): LogLine {
  return {
    ...line,
    message: `Partition ${partition}: ${line.message}`,
    fields: { ...line.fields, partition },
  };
}

function coordinatorFetch(
  values: Config,
  parts: Pick<Parameters<typeof forwarding>[0], "watch" | "client" | "onDefect">,
): typeof fetch {
  const name = "admin.bodyBytesMax";
  const limit = { bytesMax: values[name], name, budget: new ReceiveBudget(values[name], name) };
  const rules = accessRules(values).admin;
  const forward = forwarding({
    ...parts,
    source: "admin",
    partition: COORDINATOR,
    clock: systemClock,
    rules,
    limit,
  });
  return innerFetch(forward, adminHosts(values)[0] ?? "localhost");
}
