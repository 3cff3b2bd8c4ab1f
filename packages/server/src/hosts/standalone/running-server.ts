/** The options for starting a server, and the handle that the starting program receives. */

import type { Servable } from "@holdfast/protocol";

import { keepProcessAlive, type LogLine, type ServerLog } from "../../base/index.ts";
import type { Authenticate } from "../../ingress/index.ts";
import type { Engine, WasCodeReplaced } from "../../runtime/index.ts";
import type { LoadedConfig } from "./config.ts";
import type { PartitionHostHooks } from "./partition-host.ts";

export type ServerOptions = {
  readonly config: LoadedConfig;
  /** Handlers to run in the server's own process. */
  readonly services?: readonly Servable[];
  /**
   * Identifies the invocations that were created under earlier code, for programs such as `holdfast dev` that replace code
   * in place. If the current code is incompatible with such an invocation, the invocation waits for compatible code.
   */
  readonly hadOtherCode?: WasCodeReplaced;
  /** The application that `holdfast dev` follows. Its error statuses do not count against retry policies. @internal */
  readonly followedUrl?: string | undefined;
  /** Asks the SDKs of all deployments to log development warnings, as `holdfast dev` does. */
  readonly isDevelopment?: boolean;
  /** Set in the processes that a supervisor starts. @internal */
  readonly partition?: PartitionHostHooks;
  /** Called after the engine's failure has been logged. The default is to exit with status 70. */
  readonly onFailed?: (reason: Error) => void;
  /**
   * Receives the lines of the server log. If omitted, the log goes to `onWarning` if that is set, and otherwise to stderr in
   * the format that `logging.format` specifies.
   */
  readonly onLog?: (line: LogLine) => void;
  /** Receives the log's warnings and errors as strings, unless `onLog` is set. */
  readonly onWarning?: (message: string) => void;
};

export type ClusterPart = {
  readonly name: string;
  readonly isLeading: boolean;
  /** The name of the leader. Undefined while this server knows of no leader. */
  readonly leader: string | undefined;
};

export type RunningServer = {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  /** The data directory. In a cluster, the server might use a different directory if the configured one was already in use. */
  readonly data: string;
  /** The server's current role among the servers that share a log. Undefined if the log is not shared. */
  readonly cluster: ClusterPart | undefined;
  /** Sends in-process requests to the admin API, regardless of the host in their URL. */
  readonly adminFetch: typeof fetch;
  /** The server's engine. In a cluster, this is the local engine, which might be a follower. */
  readonly engine: Engine;
  /** Stops listening, lets running steps finish, waits until accepted work is durable, and releases the directory. */
  close(): Promise<void>;
};

/** Shuts down a server. `running` holds all of its open resources. */
export async function shutDownServer(log: ServerLog, running: AsyncDisposableStack): Promise<void> {
  const message = "Stopping: waiting up to a second for in-flight requests, and flushing accepted work";
  log.write("info", "stopping", message);
  // Keep the process alive after the ports are closed. Without this call, it would exit before the last records are durable.
  const letProcessEnd = keepProcessAlive();
  await running.disposeAsync().finally(letProcessEnd);
  log.write("info", "stopped", "Stopped");
}

/** The results of the validation that runs before anything is opened. */
export type StartupContext = {
  readonly config: LoadedConfig;
  readonly log: ServerLog;
  readonly authenticate: Authenticate | undefined;
};
