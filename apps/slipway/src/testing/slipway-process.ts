/** Runs Slipway as its users do: as a separate process with its own data directory and ports. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";

import { until, TemporaryDirectory, Child } from "@holdfast/testkit";

import { readSlipwayProcessInfo } from "../platform/data-lock.ts";
import { stopDetachedProcesses } from "../platform/detached-processes.ts";
import { findOwnedProcesses } from "../processes/orphans.ts";
import { killProcesses } from "./kill-processes.ts";

const MAIN = fileURLToPath(new URL("../main.ts", import.meta.url));
/**
 * The compile cache that all tests share. Without this setting, each test would rebuild the cache in its own temporary
 * directory.
 */
const COMPILED = process.env["NODE_COMPILE_CACHE"] ?? join(tmpdir(), "node-compile-cache");
/** An upper bound for any wait in a test, even on a slow machine. */
const WAIT_TIMEOUT_MS = 180_000;

/**
 * A test's data directory. Disposing of it kills all processes that still use it, so that a failed test leaves nothing
 * behind.
 */
export class TestData implements AsyncDisposable {
  readonly directory = new TemporaryDirectory().path;
  /** The temporary directory of the Slipway processes. Killed processes leave their sockets there. */
  readonly temporary = new TemporaryDirectory().path;
  readonly #started: SlipwayProcess[] = [];

  /** Runs the equivalent of `npm start -- args` on this directory. */
  start(...args: readonly string[]): SlipwayProcess {
    const slipway = new SlipwayProcess(this, args);
    this.#started.push(slipway);
    return slipway;
  }

  /** Returns all deployments, oldest first. */
  deployments(): readonly string[] {
    return this.#query("SELECT id FROM deployment ORDER BY created_at, number").map(({ id }) => String(id));
  }

  /** Returns every execution of the deployment's steps, in the order in which they started. */
  steps(deployment: string): readonly StepRow[] {
    const columns = "name, attempt, step_key AS key, status, begun_at AS begunAt, ended_at AS endedAt";
    const text = `SELECT ${columns} FROM step WHERE deployment_id = ? ORDER BY begun_at, rowid`;
    return this.#query(text, deployment) as unknown as readonly StepRow[];
  }

  /** Counts the step starts and completions of all deployments. */
  progress(): number {
    const [row] = this.#query("SELECT count(*) + count(ended_at) AS events FROM step");
    return Number(row?.["events"] ?? 0);
  }

  /** Queries the database while Slipway may be running. Returns no rows if the tables do not exist yet. */
  #query(text: string, ...values: readonly string[]): readonly Record<string, unknown>[] {
    const path = join(this.directory, "slipway.db");
    if (!existsSync(path)) return [];
    const database = new DatabaseSync(path, { timeout: WAIT_TIMEOUT_MS });
    try {
      return database.prepare(text).all(...values);
    } catch (error) {
      if (error instanceof Error && error.message.includes("no such table")) return [];
      throw error;
    } finally {
      database.close();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const slipway of this.#started) await slipway.kill();
    if (process.platform === "linux") killProcesses(this.directory);
    else await stopDetachedProcesses(this.directory);
  }
}

/** One execution of a step. */
export interface StepRow {
  readonly name: string;
  readonly attempt: number;
  readonly key: string;
  readonly status: "begun" | "done" | "failed";
  readonly begunAt: number;
  readonly endedAt: number | null;
}

export class SlipwayProcess {
  /** Resolves with the exit code once all output has been received. */
  readonly exited: Promise<number | undefined>;
  readonly #child: Child;

  constructor(data: TestData, cliArgs: readonly string[]) {
    const args = [...cliArgs, "--data", data.directory, "--edge-port", "0", "--control-port", "0"];
    // Applications exit when their data directory is deleted. If the test is killed before it deletes the directory,
    // `--linger` still makes them exit.
    this.#child = new Child({
      command: process.execPath,
      args: [MAIN, "--linger", "120", ...args],
      environment: { NODE_COMPILE_CACHE: COMPILED, TMPDIR: data.temporary },
    });
    this.exited = this.#child.ended.then(({ code }) => code ?? undefined);
  }

  get pid(): number {
    return this.#child.pid;
  }

  get hasExited(): boolean {
    return this.#child.exit !== undefined;
  }

  get output(): string {
    return this.#child.output;
  }

  /** Sends SIGKILL to the Slipway process only. Resolves when it has exited. */
  async kill(): Promise<void> {
    this.#child.signal("SIGKILL");
    await this.exited;
  }

  async terminate(): Promise<number | undefined> {
    this.#child.signal("SIGTERM");
    return this.exited;
  }

  /** Waits until the condition holds or the process exits. */
  async until(condition: () => boolean): Promise<void> {
    await until(
      () => this.hasExited || condition(),
      () => `${String(condition)}. Slipway said:\n${this.output}`,
    );
  }

  /** Waits for output that matches the pattern. Fails with the output if the process exits first. */
  says(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#child.says(pattern, WAIT_TIMEOUT_MS);
  }
}

/** Starts Slipway and waits until a deployment is live. */
export async function startLive(
  data: TestData,
  ...args: readonly string[]
): Promise<{ readonly slipway: SlipwayProcess; readonly port: number }> {
  const slipway = data.start(...args);
  const [, port] = await slipway.says(/traffic on port (\d+)/);
  await slipway.says(/is live: /);
  return { slipway, port: Number(port) };
}

/** Waits until all processes that use the data directory have exited. */
export async function untilNothingRuns(data: TestData): Promise<void> {
  await until(
    () => findOwnedProcesses(data.directory).length === 0,
    () => `the end of ${findOwnedProcesses(data.directory).join(", ")}`,
  );
}

/** Returns the URL of the API. */
export function apiUrl(data: TestData): string {
  const url = readSlipwayProcessInfo(data.directory)?.control;
  if (url === undefined) throw new Error("Slipway takes no commands yet.");
  return url;
}

/** Calls a legacy route, with POST if there is a body. Fails unless the status is 200. */
export async function callLegacyRoute(data: TestData, path: string, body?: object) {
  const sent = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(`${apiUrl(data)}${path}`, sent);
  const text = await response.text();
  assert.equal(response.status, 200, text);
  return JSON.parse(text);
}

export interface FetchedPage {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: string;
}

/** Fetches a page through the edge proxy, using the given host name. */
export function fetchPage(port: number, host: string, path = "/"): Promise<FetchedPage> {
  return new Promise((resolve, reject) => {
    const outgoing = request({
      host: "127.0.0.1",
      port,
      path,
      headers: { host: `${host}:${port}` },
      agent: false,
    });
    outgoing.once("error", reject);
    outgoing.once("response", (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.once("error", reject);
      response.once("end", () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body }),
      );
    });
    outgoing.end();
  });
}
