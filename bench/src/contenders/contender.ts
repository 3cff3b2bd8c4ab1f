/** The common interface of the systems under test: Holdfast and its peers. */
import type { Address } from "../http/connection.ts";

export const CONTENDER_NAMES = [
  "holdfast",
  "holdfast-restate-sdk",
  "restate",
  "restate-tuned",
  "dbos",
  "openworkflow",
  "holdfast-postgres",
  "holdfast-postgres-standby",
  "holdfast-mysql",
  "holdfast-nats",
  "restate-cluster",
  "holdfast-go",
  "restate-tuned-go",
] as const;

export type ContenderName = (typeof CONTENDER_NAMES)[number];

export type Role = "server" | "handlers";

export interface Contender {
  readonly name: ContenderName;
  /** Returns the version that the contender's package or program reports. */
  version(): string;
  /** The non-default settings, each with its reason. */
  readonly settings: ReadonlyArray<readonly [setting: string, reason: string]>;
  /** Returns the reason the contender cannot be measured on this machine, or undefined if it can. May install the contender. */
  absence(): Promise<string | undefined>;
  /** The only scenarios that the contender takes part in, apart from those that name it explicitly. Undefined means all. */
  readonly scenarios?: readonly string[];
  /** The scenarios that the contender does not support, each with the reason. */
  readonly lacks: ReadonlyMap<string, string>;
  /** Prepares a program that runs the engine in-process. Undefined if the engine cannot be embedded. */
  readonly embedded: ((directory: string) => Promise<EmbeddedProgram>) | undefined;
  /** Starts the server and the handlers with a new, empty data directory under `directory`. */
  start(directory: string): Promise<RunningContender>;
}

export interface RunningContender {
  readonly name: ContenderName;
  /** The address for requests. Every contender serves the same paths. */
  readonly ingress: Address;
  readonly admin: Address | undefined;
  readonly dataDirectory: string;
  /** Milliseconds from the server's most recent start to its first response. */
  readonly readyMs: number;
  /** Returns the pids of a role. Their descendants belong to the role too. */
  pids(role: Role): readonly number[];
  /** Returns the counters and notes that the handlers recorded. See handlers/control.ts. */
  control(): Promise<ControlView>;
  /** Sends SIGKILL to the server only. */
  killServer(): Promise<void>;
  /** Restarts the server with the same directory and ports, and resolves when it responds. */
  restartServer(): Promise<void>;
  /** Forces a waiting handler to start a new attempt. Defined only for contenders where that does not happen automatically. */
  readonly forceReplay: (() => Promise<void>) | undefined;
  /** Resolves when the work that earlier requests have deferred is done. Defined only for contenders that report such work. */
  readonly settle?: (() => Promise<void>) | undefined;
  /** Set if the contender has several servers. `killServer` then kills the leader, and `ingress` is the leader's address. */
  readonly members?: Members;
  stop(): Promise<void>;
}

/** A group of servers that fail over to each other. */
export interface Members {
  /** Determines the current leader. Call this before a measurement and after killing a server. */
  findLeader(): Promise<void>;
  /** The ingress address of a server that is not the leader. */
  readonly another: Address;
  /** Starts another server on an empty directory. Resolves with the milliseconds until it is able to take over. */
  join(): Promise<number>;
}

/** A program that opens the engine, continuously runs ten-step workflows, and sends an `EmbeddedReport`. */
export interface EmbeddedProgram {
  readonly command: string;
  readonly args: readonly string[];
  /** Stops any supporting processes. */
  stop(): Promise<void>;
}

export interface EmbeddedReport {
  readonly steps: number;
  readonly elapsedMs: number;
  readonly cpuMicros: number;
}

export interface ControlView {
  readonly counts: Readonly<Record<string, number>>;
  /** The number of distinct keys counted, by name. */
  readonly distinct: Readonly<Record<string, number>>;
  readonly notes: Readonly<Record<string, number | string>>;
  /** The bytes that the process has received on the connections that it accepted, without the control requests. */
  readonly receivedBytes: number;
}

export async function readControl(port: number): Promise<ControlView> {
  const response = await fetch(`http://127.0.0.1:${port}/`);
  return (await response.json()) as ControlView;
}
