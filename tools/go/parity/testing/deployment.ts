/** Runs one server, the handlers of both languages, and the external system that their steps call. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { json } from "node:stream/consumers";

import { Child, EngineProcess, freePort, type Json, runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../../../source-files.ts";
import type { Execution, Victim } from "./program.ts";

const SETTINGS = {
  "retry.initialInterval": "10ms",
  "retry.maxInterval": "1s",
  "retry.maxAttempts": 10_000,
  // Only the services that ask for it are suspended, however slow the machine is.
  "session.inactivityTimeout": "1h",
};

export type JsonResponse = { readonly status: number; readonly body: Json };

export class Deployment implements AsyncDisposable {
  /** The receivers of executions, by run. */
  readonly receivers = new Map<string, (execution: Execution, response: ServerResponse) => void>();
  readonly #directory = new TemporaryDirectory();
  readonly #goProgram = this.#directory.file("parity.exe");
  readonly #external = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    json(request).then(
      (execution: Json) => this.receivers.get(execution.run)?.(execution, response),
      () => response.destroy(),
    );
  });
  #ports: readonly number[] = [];
  #handlers: readonly Child[] = [];
  #engine: EngineProcess | undefined;

  async start(): Promise<void> {
    const directory = join(ROOT, "sdks/go/integration");
    await runProgram("go", ["build", "-o", this.#goProgram, "./parity"], { directory });
    await once(this.#external.listen({ port: 0, host: "127.0.0.1", backlog: 4096 }), "listening");
    this.#ports = [await freePort(), await freePort()];
    await Promise.all([this.#startServer(), this.#startHandlers()]);
    for (const port of this.#ports) await this.#engine?.register(`http://127.0.0.1:${port}`);
  }

  /** Sends SIGKILL to the victim, and starts it again. */
  async crash(victim: Victim): Promise<void> {
    if (victim === "server") {
      await this.#engine?.kill();
      await this.#startServer();
    } else {
      await Promise.all(this.#handlers.map((child) => child.kill()));
      await this.#startHandlers();
    }
  }

  /** Sends a POST request to the ingress. */
  ingress(path: string, body?: unknown): Promise<JsonResponse> {
    return fetchJson("POST", `${this.#engine?.ingressUrl}${path}`, body);
  }

  admin(method: "GET" | "POST", path: string, body?: unknown): Promise<JsonResponse> {
    return fetchJson(method, `${this.#engine?.adminUrl}${path}`, body);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#engine, ...this.#handlers].map(async (each) => each?.kill()));
    this.#external.close();
    this.#external.closeAllConnections();
    this.#directory[Symbol.dispose]();
  }

  async #startServer(): Promise<void> {
    this.#engine = await EngineProcess.start({ data: this.#directory.file("data"), settings: SETTINGS });
  }

  async #startHandlers(): Promise<void> {
    const externalUrl = `http://127.0.0.1:${(this.#external.address() as AddressInfo).port}`;
    const [goPort, tsPort] = this.#ports;
    const script = join(import.meta.dirname, "handlers.ts");
    this.#handlers = [
      new Child({ command: this.#goProgram, args: [`127.0.0.1:${goPort}`, externalUrl] }),
      new Child({ command: process.execPath, args: [script, String(tsPort), externalUrl] }),
    ];
    await Promise.all(this.#handlers.map((child) => child.says(/^ready$/m)));
  }
}

async function fetchJson(method: string, url: string, body: unknown): Promise<JsonResponse> {
  const content = { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const response = await fetch(url, { method, ...(body !== undefined && content) });
  const text = await response.text();
  return { status: response.status, body: text === "" ? undefined : JSON.parse(text) };
}
