import { killProcess, type Exit } from "./child.ts";
import { HoldfastProcess, type HoldfastOptions } from "./holdfast-process.ts";

export type EngineOptions = HoldfastOptions & {
  /** Of its data. */
  readonly data: string;
  /** Overriding the defaults, as `--set KEY=VALUE` does. */
  readonly settings?: Readonly<Record<string, string | number>>;
};

type Ready = { readonly ingressUrl: string; readonly adminUrl: string; readonly pid: number };

/** `holdfast serve` on free ports. */
export class EngineProcess implements AsyncDisposable {
  readonly ingressUrl: string;
  readonly adminUrl: string;
  /** Of the server itself, also when it runs under a wrapper. */
  readonly pid: number;
  /** From its spawning until it accepted requests, ms. */
  readonly startMs: number;
  readonly #process: HoldfastProcess;

  private constructor(child: HoldfastProcess, ready: Ready, startMs: number) {
    this.#process = child;
    this.ingressUrl = ready.ingressUrl;
    this.adminUrl = ready.adminUrl;
    this.pid = ready.pid;
    this.startMs = startMs;
  }

  /** Resolves when it accepts requests. Rejects with `EngineStartError` when it ends before that. */
  static async start(options: EngineOptions): Promise<EngineProcess> {
    const begun = performance.now();
    const child = spawnEngine(options);
    try {
      const ready = (await child.event("ready")) as Ready;
      return new EngineProcess(child, ready, performance.now() - begun);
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

  /** Registers the handlers at `url` as a deployment. */
  async register(url: string): Promise<void> {
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ url });
    const answer = await fetch(`${this.adminUrl}/deployments`, { method: "POST", headers, body });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`cannot register ${url}: ${answer.status} ${text}`);
  }

  async kill(): Promise<void> {
    await this.#process.kill();
  }

  /** The clean way: what SIGTERM does. */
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

/** The server did not come up: how it ended, and what it said. */
export class EngineStartError extends Error {
  /** `undefined` when it did not end by itself: it was not ready in time. */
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

/** A server of which it is not known whether it will come up at all. */
export function spawnEngine({ data, settings = {}, ...options }: EngineOptions): HoldfastProcess {
  const sets = Object.entries(settings).flatMap(([key, value]) => ["--set", `${key}=${value}`]);
  const ports = ["--ingress-port", "0", "--admin-port", "0"];
  return new HoldfastProcess(["serve", "--data", data, ...ports, "--json", ...sets], options);
}
