/** What starts a server, and what it is to the program that has started it. */

import type { Servable } from "@holdfast/protocol";

import { keepProcessAlive } from "../base/process-life.ts";
import type { Engine } from "../engine/engine.ts";
import type { Authenticate } from "../ingress/auth/authenticator.ts";
import type { HadOtherCode } from "../invoker/unfit-code.ts";
import type { LogLine } from "../logging/log-line.ts";
import type { ServerLog } from "../logging/server-log.ts";
import type { LoadedConfig } from "./config.ts";
import { logStopped, logStopping } from "./log-events.ts";

export type ServerOptions = {
  readonly config: LoadedConfig;
  /** Handlers to run in the server's own process. */
  readonly services?: readonly Servable[];
  /** For a program that replaces code at its address, as `holdfast dev` does: these invocations wait if the code does not fit them. */
  readonly hadOtherCode?: HadOtherCode;
  /** Called when the log has the reason. Default: exit with status 70. */
  readonly onFailed?: (reason: Error) => void;
  /** Receives the server's log. Default: `onWarning`, or else stderr, in the form that `logging.format` says. */
  readonly onLog?: (line: LogLine) => void;
  /** Receives the warnings and errors of the log as text, if there is no `onLog`. */
  readonly onWarning?: (message: string) => void;
};

export type ClusterPart = {
  /** Of this server. */
  readonly name: string;
  readonly isLeading: boolean;
  /** Name of the one that leads. Undefined while none does, as far as this one knows. */
  readonly leader: string | undefined;
};

export type RunningServer = {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  /** Its data directory. In a cluster it may be another one than the setting says, because that was in use. */
  readonly data: string;
  /** Its present part among the servers that share a log. Undefined if it shares its log with none. */
  readonly cluster: ClusterPart | undefined;
  /** Sends requests to the admin API from this process, whatever their address. */
  readonly adminFetch: typeof fetch;
  /** In a cluster, that of this server, which may only follow. */
  readonly engine: Engine;
  /** Stops listening, lets running steps end and what was accepted become durable, and lets go of the directory. */
  close(): Promise<void>;
};

/** `running`: everything that is open. */
export async function closeServer(log: ServerLog, running: AsyncDisposableStack): Promise<void> {
  logStopping(log);
  // Without its ports, nothing else does, and the process would end before the last records are durable.
  const letProcessEnd = keepProcessAlive();
  await running.disposeAsync().finally(letProcessEnd);
  logStopped(log);
}

/** What was checked before anything was opened. */
export type Prepared = {
  readonly config: LoadedConfig;
  readonly log: ServerLog;
  readonly authenticate: Authenticate | undefined;
};
