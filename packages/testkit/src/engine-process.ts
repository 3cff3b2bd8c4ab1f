import { BUSY_MACHINE_SETTINGS } from "./busy-machine.ts";
import { killProcess, type Exit } from "./child.ts";
import { HOLDFAST, HoldfastProcess, type HoldfastOptions } from "./holdfast-process.ts";
import { until } from "./until.ts";

export type EngineOptions = HoldfastOptions & {
  /** The data directory. */
  readonly data: string;
  /** Settings that override the defaults, as `--set KEY=VALUE` does. */
  readonly settings?: Readonly<Record<string, string | number>>;
  /** Omits `BUSY_MACHINE_SETTINGS`. For benchmarks, and for tests of a slow or unreachable log. */
  readonly detectsSlowLog?: boolean;
};

type Ready = {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  readonly pid: number;
  readonly partitionPids?: readonly number[];
};

/** A `holdfast serve` process on free ports. */
export class EngineProcess implements AsyncDisposable {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  /** The pid of the server itself, even when it runs under a wrapper. */
  readonly pid: number;
  /** The pids of the first processes of the partitions. Empty if the server has one partition. */
  readonly partitionPids: readonly number[];
  /** The time from spawning the server until it accepted requests, in milliseconds. */
  readonly startMs: number;
  readonly #process: HoldfastProcess;

  private constructor(child: HoldfastProcess, ready: Ready, startMs: number) {
    this.#process = child;
    this.ingressUrl = ready.ingressUrl;
    this.adminUrl = ready.adminUrl;
    this.pid = ready.pid;
    this.partitionPids = ready.partitionPids ?? [];
    this.startMs = startMs;
  }

  /** Starts a server and resolves once it accepts requests. Rejects with `EngineStartError` if it exits first. */
  static async start(options: EngineOptions): Promise<EngineProcess> {
    const startedAt = performance.now();
    return await EngineProcess.whenReady(spawnEngine(options), startedAt);
  }

  /** Like `start`, for a process from `spawnEngine`, which the caller can observe or kill while it starts. */
  static async whenReady(
    child: HoldfastProcess,
    startedAt: number = performance.now(),
  ): Promise<EngineProcess> {
    try {
      const ready = (await child.event("ready")) as Ready;
      return new EngineProcess(child, ready, performance.now() - startedAt);
    } catch (error) {
      const { exit } = child;
      await child.kill();
      throw new EngineStartError(error, exit, child.output);
    }
  }

  get exited(): Promise<Exit> {
    return this.#process.exited;
  }

  get exit(): Exit | undefined {
    return this.#process.exit;
  }

  get output(): string {
    return this.#process.output;
  }

  /**
   * Registers the handlers at `url` as a deployment. Waits while the server is not ready, because earlier releases and servers
   * with `detectsSlowLog` reject requests on a busy machine.
   */
  async register(url: string): Promise<void> {
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ url });
    let problem = "";
    const attempt = async (): Promise<boolean> => {
      const response = await fetch(`${this.adminUrl}/deployments`, { method: "POST", headers, body });
      const text = await response.text();
      problem = `cannot register ${url}: ${response.status} ${text}`;
      const isNotReady =
        response.status === 503 && (JSON.parse(text) as { error?: unknown }).error === "not-ready";
      if (!response.ok && !isNotReady) throw new Error(problem);
      return response.ok;
    };
    await until(attempt, () => problem, { pauseMs: 100 });
  }

  async kill(): Promise<void> {
    await this.#process.kill();
  }

  /** Stops the server gracefully with SIGTERM. */
  async stop(): Promise<Exit> {
    killProcess(this.pid, "SIGTERM");
    return this.#process.exited;
  }

  freeze(): void {
    killProcess(this.pid, "SIGSTOP");
  }

  thaw(): void {
    killProcess(this.pid, "SIGCONT");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}

/** The server failed to start. The error includes its exit status and output. */
export class EngineStartError extends Error {
  /** The exit status, or `undefined` if the server did not exit but was not ready in time. */
  readonly exit: Exit | undefined;
  readonly output: string;

  constructor(cause: unknown, exit: Exit | undefined, output: string) {
    super(`holdfast serve did not start: ${cause instanceof Error ? cause.message : String(cause)}`, {
      cause,
    });
    this.exit = exit;
    this.output = output;
  }
}

/** Spawns a server without waiting for it, for tests in which it may fail to start. */
export function spawnEngine({
  data,
  settings,
  detectsSlowLog = false,
  ...options
}: EngineOptions): HoldfastProcess {
  const isThisCheckout = (options.program ?? HOLDFAST) === HOLDFAST;
  const all = { ...(isThisCheckout && !detectsSlowLog ? BUSY_MACHINE_SETTINGS : {}), ...settings };
  const sets = Object.entries(all).flatMap(([key, value]) => ["--set", `${key}=${value}`]);
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  return new HoldfastProcess(["serve", "--data", data, ...ports, "--json", ...sets], options);
}
