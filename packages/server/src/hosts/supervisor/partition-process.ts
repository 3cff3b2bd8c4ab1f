/** The program of a partition's process. It runs a server whose connections and settings come from the supervisor. */

import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

import { DirectoryLockedError, requirePartitionData } from "@holdfast/storage/data-directory";

import { systemClock } from "../../base/index.ts";
import { isLogDamage, PartitionPeers } from "../../cluster/index.ts";
import type { HttpListeners } from "../standalone/http-listeners.ts";
import type { SharedLogServerInfo } from "../standalone/partition-host.ts";
import type { RunningServer, ServerOptions } from "../standalone/running-server.ts";
import { startServer } from "../standalone/server.ts";
import type {
  PartitionToSupervisor,
  PartitionExitError,
  PartitionStartMessage,
  MessageFromSupervisor,
  ServerStatusMessage,
} from "./process-messages.ts";

/** How long a start waits for the process of a previous supervisor to exit, and the retry interval, in ms. */
const [LOCKED_MS, LOCKED_RETRY_MS] = [5_000, 50];

/** Runs until the supervisor stops the process. `describe` prepares an error for the supervisor's report. */
export function runPartitionProcess(describe: (error: unknown, data: string) => PartitionExitError): void {
  let peers: PartitionPeers | undefined;
  let listeners: HttpListeners | undefined;
  let rest: (() => void) | undefined;
  let status: ServerStatusMessage | undefined;
  const onRest = (listener: () => void): void => void (rest = listener);
  const shared = sharedLogHooks(() => status, onRest);
  const stopping = Promise.withResolvers<void>();
  const phases: Array<() => void> = [];
  followSupervisor();
  const run = async (start: PartitionStartMessage): Promise<void> => {
    const { config, placement, secret, epoch, name, logId } = start;
    const fail = (error: unknown): void => exitWith(describe(error, config.values.data), error);
    peers = new PartitionPeers(placement, secret, systemClock);
    try {
      // The directory can disappear while the supervisor is running.
      if (config.values["log.url"] === "") requirePartitionData(config.values.data);
      const server = await startWhenUnlocked({
        config,
        onFailed: fail,
        onLog: (line) => sendToSupervisor({ kind: "log", line }),
        partition: {
          peers,
          epoch,
          onListening: (opened) => {
            listeners = opened;
            sendToSupervisor({ kind: "listening" });
          },
          waitForSiblings: (ms) => endStopPhase(phases, ms),
          onLeader: (leader) => sendToSupervisor({ kind: "leader", ...leader }),
          shared: name === undefined ? undefined : { ...shared, name, logId },
        },
      });
      sendToSupervisor({ kind: "ready", recovery: server.engine.recovery });
      await stopping.promise;
      await server.close();
      process.exit(0);
    } catch (error) {
      fail(error);
    }
  };
  process.on("message", (message: MessageFromSupervisor, handle) => {
    switch (message.kind) {
      case "start":
        return void run(message);
      case "connection":
        sendToSupervisor({ kind: "accepted" });
        // The handle is missing if the process has no free file descriptor.
        return handle ? listeners?.adopt(message.port, handle as Socket) : undefined;
      case "leader":
        return peers?.watchOf(message.partition).update(message);
      case "silent":
        return peers?.watchOf(message.partition).interrupt();
      case "status":
        status = message;
        if (peers !== undefined) peers.whyNotReady = message.reason;
        return;
      case "rest":
        return rest?.();
      case "ping":
        if (listeners !== undefined) listeners.isDraining = message.isDraining;
        return sendToSupervisor({ kind: "pong", hasConnections: listeners?.hasConnections === true });
      case "stop-phases":
        return phases[message.count - 1]?.();
      case "stop":
        return stopping.resolve();
    }
  });
  sendToSupervisor({ kind: "loaded" });
}

function sharedLogHooks(
  status: () => ServerStatusMessage | undefined,
  onRest: SharedLogServerInfo["onRest"],
): Omit<SharedLogServerInfo, "name" | "logId"> {
  return {
    siblings: () => status()?.siblings ?? new Map(),
    assignment: () => status()?.assignment,
    tell: (notice) => sendToSupervisor({ kind: "notice", notice }),
    onRest,
  };
}

function exitWith(failure: PartitionExitError, cause: unknown): never {
  sendToSupervisor({ kind: "failed", failure: { ...failure, isLogDamage: isLogDamage(cause) } });
  process.exit(failure.exitCode);
}

/** Adds the function that ends the wait to `phases`. */
function endStopPhase(phases: Array<() => void>, ms: number): Promise<void> {
  sendToSupervisor({ kind: "stop-phase-ended" });
  return Promise.race([new Promise<void>((resolve) => void phases.push(resolve)), sleep(ms)]);
}

function followSupervisor(): void {
  // Without a supervisor, the process has no ports. Exiting at once is as safe as any crash, and frees the data directory.
  process.on("disconnect", () => process.exit(1));
  // A terminal or a service manager signals all processes. The supervisor then stops this one.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
}

async function startWhenUnlocked(options: ServerOptions): Promise<RunningServer> {
  for (const until = performance.now() + LOCKED_MS; ; await sleep(LOCKED_RETRY_MS)) {
    try {
      return await startServer(options);
    } catch (error) {
      if (!(error instanceof DirectoryLockedError) || performance.now() > until) throw error;
    }
  }
}

function sendToSupervisor(message: PartitionToSupervisor): void {
  // The send fails only if the supervisor has exited, in which case "disconnect" follows.
  process.send?.(message, undefined, {}, () => undefined);
}
