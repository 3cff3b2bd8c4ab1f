import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { logOutput } from "@holdfast/testkit";

import { DEPLOYING_STATUSES } from "../src/model/deployment-status.ts";
import { PRODUCTION } from "../src/model/environment-names.ts";
import type { DeploymentDetail, EnvironmentView } from "../src/operations/views.ts";
import { readSlipwayProcessInfo } from "../src/platform/data-lock.ts";
import { findOwnedProcesses } from "../src/processes/orphans.ts";
import { SlipwayClient } from "../src/web/api/client.ts";
import { type DemoApp, writeApp } from "./demo-app.ts";
import { fetchHomePage, type RequestResult, LoadGenerator } from "./load-generator.ts";

const MAIN = fileURLToPath(new URL("../src/main.ts", import.meta.url));
/** The timeout for every wait. It is long enough for a slow machine. */
const WAIT_TIMEOUT_MS = 300_000;
const POLL_MS = 50;
/** The environment variables that point to the user's own database, bucket, registries and containers. */
const USER_VARIABLES = /^(?:SLIPWAY_|AWS_|DOCKER_|CONTAINERS?_|REGISTRY_AUTH_FILE$)/;

type Poll<Value> = () => Promise<Value | false | undefined> | Value | false | undefined;

/** A command's exit code and combined output. */
export interface CommandResult {
  readonly code: number | null;
  readonly text: string;
}

/**
 * Runs Slipway for one demo, as a separate process with its own data directory and ports. Narrates the demo's actions and
 * checks. The first failed check ends the demo.
 */
export class DemoHarness implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "slipway-demo-"));
  readonly data = join(this.folder, "data");
  readonly #log: (line: string) => void;
  /** Aborts running commands, and stops a demo that is still running after an interrupt. */
  readonly #disposed = new AbortController();
  readonly #others: DemoHarness[] = [];
  readonly #owned: Promise<AsyncDisposable | undefined>[] = [];
  #slipway: ChildProcess | undefined = undefined;
  #output = "";
  #load: LoadGenerator | undefined = undefined;

  constructor(log: (line: string) => void) {
    this.#log = log;
  }

  /** Creates a second harness. It is disposed with this one at the latest. */
  createSibling(): DemoHarness {
    this.#disposed.signal.throwIfAborted();
    const harness = new DemoHarness(this.#log);
    this.#others.push(harness);
    return harness;
  }

  /** Starts a server and stops it after Slipway and the applications, even if the demo is interrupted during its startup. */
  own<Server extends AsyncDisposable>(start: () => Promise<Server>): Promise<Server> {
    this.#disposed.signal.throwIfAborted();
    const started = start();
    this.#owned.push(started.catch(() => undefined));
    return started;
  }

  /** Announces the next action. */
  log(sentence: string): void {
    this.#log(`  ${sentence}`);
  }

  /**
   * Asserts that `actual` equals `expected` and prints the sentence. A failure includes the actual value and Slipway's
   * output.
   */
  check(sentence: string, actual: unknown, expected: unknown = true): void {
    assert.deepEqual(actual, expected, `Check failed: ${sentence}\n${this.#output}`);
    this.#log(`  ✓ ${sentence}`);
  }

  /** Waits until `poll` returns a result, then prints the sentence. */
  async waitFor<Value>(sentence: string, poll: Poll<Value>): Promise<Value> {
    const found = await this.until(sentence, poll);
    this.#log(`  ✓ ${sentence}`);
    return found;
  }

  /** Starts or restarts Slipway. Returns when it accepts commands. */
  async start(...settings: readonly string[]): Promise<void> {
    this.#disposed.signal.throwIfAborted();
    const args = ["serve", "--data", this.data, "--edge-port", "0", "--control-port", "0", ...settings];
    this.#output = "";
    // Set `--linger`, because a demo that is interrupted while Slipway is down cannot stop the remaining processes.
    const slipway = spawn(process.execPath, [MAIN, ...args, "--linger", "60"], {
      stdio: ["ignore", "pipe", "pipe"],
      // Use a private TMPDIR, because killed processes leave their sockets behind. Keep the compile cache in Node's default
      // location for the next start.
      env: {
        NODE_COMPILE_CACHE: join(tmpdir(), "node-compile-cache"),
        ...inheritedEnv(),
        TMPDIR: this.folder,
      },
    });
    this.#slipway = slipway;
    logOutput("slipway", slipway);
    for (const stream of [slipway.stdout, slipway.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
    await this.until("Slipway has started.", () => {
      if (slipway.exitCode !== null) throw new Error(`Slipway did not start:\n${this.#output}`);
      return /traffic on port \d+/.test(this.#output);
    });
  }

  /** Simulates a crash with `kill -9`. The processes that Slipway started keep running. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  /** Stops Slipway gracefully, as Ctrl-C does. */
  async stop(): Promise<void> {
    await this.#end("SIGTERM");
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    const slipway = this.#slipway;
    if (slipway === undefined || slipway.exitCode !== null || slipway.signalCode !== null) return;
    const exited = new Promise((resolve) => slipway.once("exit", resolve));
    slipway.kill(signal);
    await exited;
  }

  get client(): SlipwayClient {
    const { pid } = readSlipwayProcessInfo(this.data) ?? {};
    return new SlipwayClient({ url: this.control, ...(pid === undefined ? {} : { pid }) });
  }

  /** The URL of the control API. It changes on every start. */
  get control(): string {
    const { control } = readSlipwayProcessInfo(this.data) ?? {};
    if (control === undefined) throw new Error("Slipway is not running.");
    return control;
  }

  /** Runs a CLI command against this Slipway. */
  slipway(...args: readonly string[]): Promise<CommandResult> {
    return this.#run(process.execPath, [MAIN, "--data", this.data, ...args], this.folder);
  }

  /** Prints a command line and runs it as a user would. Throws if the command fails. */
  async command(...args: readonly string[]): Promise<void> {
    const line = `slipway ${args.join(" ")}`;
    this.log(`$ ${line}`);
    const { code, text } = await this.slipway(...args);
    if (code !== 0) throw new Error(`${line} failed:\n${text}`);
  }

  git(folder: string, ...args: readonly string[]): Promise<CommandResult> {
    return this.#run("git", ["-c", "user.name=demo", "-c", "user.email=demo@localhost", ...args], folder);
  }

  /** Runs a program without the user's own settings, such as tokens, proxies and Git hooks. */
  #run(program: string, args: readonly string[], cwd: string): Promise<CommandResult> {
    const env = { PATH: process.env["PATH"], HOME: this.folder, GIT_CONFIG_NOSYSTEM: "1", LC_ALL: "C" };
    const child = spawn(program, args, {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
      timeout: WAIT_TIMEOUT_MS,
      signal: this.#disposed.signal,
    });
    let text = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (chunk: string) => (text += chunk));
    return new Promise((resolve) => {
      child.on("error", (error) => resolve({ code: null, text: error.message }));
      child.once("close", (code) => resolve({ code, text }));
    });
  }

  get edgePort(): number {
    return Number(/traffic on port (\d+)/.exec(this.#output)?.[1]);
  }

  /** Creates or updates an application's directory. */
  app(name: string, app: DemoApp): string {
    return writeApp(join(this.folder, name), name, app);
  }

  /** Starts a deployment and returns its ID. */
  async begin(name: string, app: DemoApp, environment?: string): Promise<string> {
    const directory = this.app(name, app);
    const { id } = await this.client.deploy({
      directory,
      ...(environment === undefined ? {} : { environment }),
    });
    // Wait until the source is packed, so that the caller can change the directory again.
    await this.until(
      `The source of ${id} has been uploaded.`,
      async () => (await this.client.deployment(id)).status !== "awaiting_upload",
    );
    return id;
  }

  /** Deploys an application and waits for the deployment to succeed or fail. */
  async deploy(name: string, app: DemoApp, environment?: string): Promise<DeploymentDetail> {
    return this.ended(await this.begin(name, app, environment));
  }

  async ended(id: string): Promise<DeploymentDetail> {
    return this.until(`${id} has finished.`, async () => {
      const detail = await this.client.deployment(id);
      return DEPLOYING_STATUSES.includes(detail.status) ? undefined : detail;
    });
  }

  /** Waits until `poll` returns a result. Prints nothing. */
  async until<Value>(sentence: string, poll: Poll<Value>): Promise<Value> {
    const deadline = Date.now() + WAIT_TIMEOUT_MS;
    for (;;) {
      this.#disposed.signal.throwIfAborted();
      const found = await poll();
      if (found !== false && found !== undefined) return found;
      if (Date.now() > deadline)
        throw new Error(`Timed out waiting for this condition: ${sentence}\n${this.#output}`);
      await sleep(POLL_MS);
    }
  }

  async environment(project: string, name = PRODUCTION): Promise<EnvironmentView> {
    const found = (await this.client.projects()).find((each) => each.name === project);
    const environment = found?.environments.find((each) => each.name === name);
    if (environment === undefined) throw new Error(`Project ${project} has no environment ${name}.`);
    return environment;
  }

  /** Requests an application's front page once. */
  request(host: string): Promise<RequestResult> {
    return fetchHomePage({ port: this.edgePort, host: `${host}.localhost` });
  }

  /** Requests an application's front page `perSecond` times a second until `stop` is called on the result. */
  startLoad(host: string, perSecond: number): LoadGenerator {
    this.#load = new LoadGenerator({ port: this.edgePort, host: `${host}.localhost`, perSecond });
    return this.#load;
  }

  /** Creates the file, which unblocks the `heldBuild` builds that wait for it. */
  release(file: string): void {
    writeFileSync(join(this.folder, file), "");
  }

  /** Returns a build command that records its PID and blocks until `release(file)` is called. */
  heldBuild(file: string): string {
    const path = join(this.folder, file);
    const script =
      `const fs = require("fs"); fs.appendFileSync("${path}.pids", process.pid + "\\n"); ` +
      `setInterval(() => fs.existsSync("${path}") && process.exit(), 20)`;
    writeFileSync(`${path}.js`, script);
    return `node ${path}.js`;
  }

  /** Returns the PIDs of the builds that ran `heldBuild(file)`. */
  buildPids(file: string): readonly number[] {
    const path = join(this.folder, `${file}.pids`);
    return existsSync(path) ? readFileSync(path, "utf8").trim().split("\n").map(Number) : [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed.abort();
    for (const other of this.#others) await other[Symbol.asyncDispose]();
    await this.#load?.stop();
    await this.kill();
    for (let left = findOwnedProcesses(this.data); left.length > 0; left = findOwnedProcesses(this.data)) {
      for (const pid of left) sendSignal(pid, "SIGKILL");
      await sleep(POLL_MS);
    }
    for (const server of await Promise.all(this.#owned)) await server?.[Symbol.asyncDispose]();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10, retryDelay: POLL_MS });
  }
}

function inheritedEnv(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !USER_VARIABLES.test(name)));
}

/** Sends a signal. Returns false if the process has exited. */
export function sendSignal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}
