/**
 * A test harness with a server in its own process. Commands run in the test process, because starting a process for each
 * command would take about a second.
 */
import assert from "node:assert/strict";
import { after } from "node:test";

import { connect, type Client } from "@holdfast/client";
import { serve, type Servable, type ServedEndpoint } from "@holdfast/sdk";
import {
  freePort,
  EngineProcess,
  TemporaryDirectory,
  type EngineOptions,
  type Json,
} from "@holdfast/testkit";

import { runInProcess } from "./run-in-process.ts";

type Variables = Readonly<Record<string, string>>;

export function addressesOf({ ingressUrl, adminUrl }: { ingressUrl: string; adminUrl: string }): Variables {
  return { HOLDFAST_INGRESS_URL: ingressUrl, HOLDFAST_ADMIN_URL: adminUrl };
}

/** Returns helpers that run commands. `variables` is called for each command, because a restarted server has different ports. */
export function commandsWith(variables: () => Variables = () => ({})) {
  const run = (...argv: readonly string[]) => runInProcess(argv, { variables: variables(), now: Date.now });
  /** Runs a command, asserts that it succeeds, and returns its stdout. */
  const text = async (...argv: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...argv);
    assert.equal(code, 0, `${argv.join(" ")}: ${stdout}${stderr}`);
    return stdout;
  };
  /** Runs a command with --json and returns the document that it prints. */
  const json = async (...argv: readonly string[]): Promise<Json> => JSON.parse(await text(...argv, "--json"));
  const lines = async (...argv: readonly string[]): Promise<Json[]> =>
    (await text(...argv, "--json"))
      .split("\n")
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  /** Asserts that a command fails with this exit code and error code. Unit tests cover the human-readable form of errors. */
  const refused = async (code: number, error: string, ...argv: readonly string[]): Promise<Json> => {
    const ended = await run(...argv, "--json");
    assert.deepEqual([ended.code, ended.stdout], [code, ""], `${argv.join(" ")}: ${ended.stderr}`);
    const failure = JSON.parse(ended.stderr);
    assert.deepEqual([failure.error, failure.exitCode], [error, code]);
    assert.ok(failure.hint.length > 0);
    return failure;
  };
  return { run, text, json, lines, refused };
}

/** Serves the handlers, by default on a free port. */
export async function served(
  services: readonly Servable[],
  port?: number,
): Promise<ServedEndpoint & AsyncDisposable> {
  // Use `freePort`, because tests close an endpoint and then expect its port to stay unused, or listen on it again.
  const endpoint = await serve({ services, port: port ?? (await freePort()), log: () => {} });
  return Object.assign(endpoint, { [Symbol.asyncDispose]: () => endpoint.close() });
}

type HarnessOptions = Omit<EngineOptions, "data"> & {
  /** The admin token that the harness's client and commands use. */
  readonly token?: string;
};

export class CommandHarness {
  readonly directory = new TemporaryDirectory();
  readonly data = this.directory.file("data");
  readonly commands = commandsWith(() => this.variables);
  readonly handlers: ServedEndpoint;
  /** The server from the most recent `start`. */
  server!: EngineProcess;
  client!: Client;
  variables: Variables = {};
  readonly #options: HarnessOptions;

  private constructor(handlers: ServedEndpoint, options: HarnessOptions) {
    this.handlers = handlers;
    this.#options = options;
  }

  /** Starts a harness for all tests in a file, with the services registered. It is shut down after the tests. */
  static async open(services: readonly Servable[], options: HarnessOptions = {}): Promise<CommandHarness> {
    const harness = new CommandHarness(await served(services), options);
    after(async () => {
      await harness.server.kill();
      await harness.handlers.close();
      harness.directory[Symbol.dispose]();
    });
    await harness.start(harness.data);
    await harness.commands.text("deployments", "register", harness.handlers.url);
    return harness;
  }

  /** Starts a server on this data directory. The previous server must have exited. */
  async start(data: string): Promise<void> {
    const { token: adminToken, ...options } = this.#options;
    this.server = await EngineProcess.start({ ...options, data });
    const { ingressUrl: url, adminUrl } = this.server;
    this.client = connect({ url, adminUrl, ...(adminToken === undefined ? {} : { adminToken }) });
    this.variables = { ...addressesOf(this.server), HOLDFAST_TOKEN: adminToken ?? "" };
  }
}
