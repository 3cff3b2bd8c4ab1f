import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { UNDER_WAY } from "../src/model/deployment-status.ts";
import { PRODUCTION } from "../src/model/production.ts";
import type { DeploymentDetail, EnvironmentView } from "../src/operations/views.ts";
import { readRunFacts } from "../src/platform/data-lock.ts";
import { findAllWithin } from "../src/processes/leftovers.ts";
import { SlipwayClient } from "../src/web/api/client.ts";
import { type DemoApp, writeApp } from "./demo-app.ts";
import { ask, type Visit, Visitors } from "./visitors.ts";

const MAIN = fileURLToPath(new URL("../src/main.ts", import.meta.url));
/** Whatever has not happened by then never will, also on a slow machine. */
const PATIENCE_MS = 300_000;
const LOOK_MS = 50;
/** These lead to the user's own database, bucket, registries and containers. */
const USERS_OWN = /^(?:SLIPWAY_|AWS_|DOCKER_|CONTAINERS?_|REGISTRY_AUTH_FILE$)/;

type Look<Value> = () => Promise<Value | false | undefined> | Value | false | undefined;

/** How a command has ended, and all that it has printed. */
export interface Said {
  readonly code: number | null;
  readonly text: string;
}

/**
 * A Slipway for one demonstration: a process of its own, on a data directory and ports of its own. What the demonstration does and sees
 * is told in sentences. The first thing that is not as it should be ends it.
 */
export class Stage implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), "slipway-demo-"));
  readonly data = join(this.folder, "data");
  readonly #tell: (line: string) => void;
  /** Ends the commands that still run, and a demonstration that goes on after an interrupt. */
  readonly #over = new AbortController();
  readonly #others: Stage[] = [];
  readonly #owned: Promise<AsyncDisposable | undefined>[] = [];
  #slipway: ChildProcess | undefined = undefined;
  #output = "";
  #visitors: Visitors | undefined = undefined;

  constructor(tell: (line: string) => void) {
    this.#tell = tell;
  }

  /** A second Slipway. It is gone with this one at the latest. */
  beside(): Stage {
    this.#over.signal.throwIfAborted();
    const stage = new Stage(this.#tell);
    this.#others.push(stage);
    return stage;
  }

  /** Starts a server. It is ended after Slipway and the applications, also if the demonstration is interrupted while it starts. */
  own<Server extends AsyncDisposable>(start: () => Promise<Server>): Promise<Server> {
    this.#over.signal.throwIfAborted();
    const started = start();
    this.#owned.push(started.catch(() => undefined));
    return started;
  }

  /** Says what is done next. */
  tell(sentence: string): void {
    this.#tell(`  ${sentence}`);
  }

  /** Says what is seen. Fails, with what was there instead and what Slipway has said, if it is not so. */
  see(sentence: string, actual: unknown, expected: unknown = true): void {
    assert.deepEqual(actual, expected, `It is not so: ${sentence}\n${this.#output}`);
    this.#tell(`  ✓ ${sentence}`);
  }

  /** Waits until it is so, and says it. */
  async awaitThat<Value>(sentence: string, look: Look<Value>): Promise<Value> {
    const found = await this.until(sentence, look);
    this.#tell(`  ✓ ${sentence}`);
    return found;
  }

  /** Starts Slipway, or starts it again. Returns when it takes commands. */
  async start(...settings: readonly string[]): Promise<void> {
    this.#over.signal.throwIfAborted();
    const words = ["serve", "--data", this.data, "--edge-port", "0", "--control-port", "0", ...settings];
    this.#output = "";
    // A demonstration that is interrupted while its Slipway is down can end nothing.
    const slipway = spawn(process.execPath, [MAIN, ...words, "--linger", "60"], {
      stdio: ["ignore", "pipe", "pipe"],
      // Killed processes leave their sockets behind. Compiled code stays where Node keeps it by itself, for the next start.
      env: { NODE_COMPILE_CACHE: join(tmpdir(), "node-compile-cache"), ...inherited(), TMPDIR: this.folder },
    });
    this.#slipway = slipway;
    for (const stream of [slipway.stdout, slipway.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
    await this.until("Slipway has started.", () => {
      if (slipway.exitCode !== null) throw new Error(`Slipway did not start:\n${this.#output}`);
      return /visitors on port \d+/.test(this.#output);
    });
  }

  /** `kill -9`, as a crash. What it started goes on. */
  async kill(): Promise<void> {
    await this.#end("SIGKILL");
  }

  /** Ctrl-C. */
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
    const { pid } = readRunFacts(this.data) ?? {};
    return new SlipwayClient({ url: this.control, ...(pid === undefined ? {} : { pid }) });
  }

  /** The address of its API. It is another one after each start. */
  get control(): string {
    const { control } = readRunFacts(this.data) ?? {};
    if (control === undefined) throw new Error("Slipway does not run.");
    return control;
  }

  /** Runs a command line for this Slipway. */
  slipway(...words: readonly string[]): Promise<Said> {
    return this.#run(process.execPath, [MAIN, "--data", this.data, ...words], this.folder);
  }

  /** Shows a command line, and runs it as a user would. Fails if that does. */
  async command(...words: readonly string[]): Promise<void> {
    const line = `slipway ${words.join(" ")}`;
    this.tell(`$ ${line}`);
    const { code, text } = await this.slipway(...words);
    if (code !== 0) throw new Error(`${line} has failed:\n${text}`);
  }

  git(folder: string, ...words: readonly string[]): Promise<Said> {
    return this.#run("git", ["-c", "user.name=demo", "-c", "user.email=demo@localhost", ...words], folder);
  }

  /** The user's own settings, such as tokens, proxies and Git's hooks, stay outside. */
  #run(program: string, words: readonly string[], cwd: string): Promise<Said> {
    const env = { PATH: process.env["PATH"], HOME: this.folder, GIT_CONFIG_NOSYSTEM: "1", LC_ALL: "C" };
    const child = spawn(program, words, {
      cwd,
      env,
      stdio: ["ignore", "pipe", "pipe"],
      timeout: PATIENCE_MS,
      signal: this.#over.signal,
    });
    let text = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (piece: string) => (text += piece));
    return new Promise((resolve) => {
      child.on("error", (error) => resolve({ code: null, text: error.message }));
      child.once("close", (code) => resolve({ code, text }));
    });
  }

  get edgePort(): number {
    return Number(/visitors on port (\d+)/.exec(this.#output)?.[1]);
  }

  /** Writes an application's folder, or changes what is in it. */
  app(name: string, app: DemoApp): string {
    return writeApp(join(this.folder, name), name, app);
  }

  /** Begins a deployment. Returns its id. */
  async begin(name: string, app: DemoApp, environment?: string): Promise<string> {
    const directory = this.app(name, app);
    const { id } = await this.client.deploy({
      directory,
      ...(environment === undefined ? {} : { environment }),
    });
    // The source is packed before the folder may change again.
    await this.until(
      `The source of ${id} has arrived.`,
      async () => (await this.client.deployment(id)).status !== "awaiting_upload",
    );
    return id;
  }

  /** Deploys, and waits for the end, good or bad. */
  async deploy(name: string, app: DemoApp, environment?: string): Promise<DeploymentDetail> {
    return this.ended(await this.begin(name, app, environment));
  }

  async ended(id: string): Promise<DeploymentDetail> {
    return this.until(`${id} has ended.`, async () => {
      const detail = await this.client.deployment(id);
      return UNDER_WAY.includes(detail.status) ? undefined : detail;
    });
  }

  /** Waits until it is so, without a word. */
  async until<Value>(sentence: string, look: Look<Value>): Promise<Value> {
    const deadline = Date.now() + PATIENCE_MS;
    for (;;) {
      this.#over.signal.throwIfAborted();
      const found = await look();
      if (found !== false && found !== undefined) return found;
      if (Date.now() > deadline) throw new Error(`It did not come to this: ${sentence}\n${this.#output}`);
      await sleep(LOOK_MS);
    }
  }

  async environment(project: string, name = PRODUCTION): Promise<EnvironmentView> {
    const found = (await this.client.projects()).find((each) => each.name === project);
    const environment = found?.environments.find((each) => each.name === name);
    if (environment === undefined) throw new Error(`There is no ${name} of ${project}.`);
    return environment;
  }

  /** One visit of an application's front page. */
  ask(host: string): Promise<Visit> {
    return ask({ port: this.edgePort, host: `${host}.localhost` });
  }

  /** Visitors who ask for an application's front page, many times a second, until `leave`. */
  visit(host: string, perSecond: number): Visitors {
    this.#visitors = new Visitors({ port: this.edgePort, host: `${host}.localhost`, perSecond });
    return this.#visitors;
  }

  /** Lets whatever waits for this file go on: builds of `heldBuild`. */
  release(file: string): void {
    writeFileSync(join(this.folder, file), "");
  }

  /** A build command that notes its process id in the file, and does not end before `release(file)`. */
  heldBuild(file: string): string {
    const path = join(this.folder, file);
    const script =
      `const fs = require("fs"); fs.appendFileSync("${path}.pids", process.pid + "\\n"); ` +
      `setInterval(() => fs.existsSync("${path}") && process.exit(), 20)`;
    writeFileSync(`${path}.js`, script);
    return `node ${path}.js`;
  }

  /** Process ids of the builds that began with `heldBuild(file)`. */
  buildsOf(file: string): readonly number[] {
    const path = join(this.folder, `${file}.pids`);
    return existsSync(path) ? readFileSync(path, "utf8").trim().split("\n").map(Number) : [];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    for (const other of this.#others) await other[Symbol.asyncDispose]();
    await this.#visitors?.leave();
    await this.kill();
    for (let left = findAllWithin(this.data); left.length > 0; left = findAllWithin(this.data)) {
      for (const pid of left) signal(pid, "SIGKILL");
      await sleep(LOOK_MS);
    }
    for (const server of await Promise.all(this.#owned)) await server?.[Symbol.asyncDispose]();
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10, retryDelay: LOOK_MS });
  }
}

function inherited(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !USERS_OWN.test(name)));
}

/** Does nothing if the process has ended. */
export function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}
