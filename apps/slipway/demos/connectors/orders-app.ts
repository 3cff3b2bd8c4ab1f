import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";

import type { DemoHarness } from "../demo-harness.ts";

/** Where a deployment can pause: in the Dockerfile's `RUN` ("check"), or at the end of the release command ("migrate"). */
export type PausePoint = "check" | "migrate";

/**
 * Edits and deploys the Go service in `orders/`. At each pause point, the service calls this process and waits for the
 * response.
 */
export class OrdersApp implements AsyncDisposable {
  /** The columns that the service's migrations add. */
  readonly columns: string[] = [];
  readonly folder: string;
  readonly #harness: DemoHarness;
  readonly #waiting: ServerResponse[] = [];
  #pauseAt: PausePoint | undefined = undefined;
  readonly #server = createServer((request, response) => {
    if (request.url === `/${this.#pauseAt}`) this.#waiting.push(response);
    else response.end();
  });

  private constructor(harness: DemoHarness) {
    this.#harness = harness;
    this.folder = join(harness.folder, "orders");
    cpSync(join(import.meta.dirname, "orders"), this.folder, { recursive: true });
  }

  static async open(harness: DemoHarness): Promise<OrdersApp> {
    const orders = new OrdersApp(harness);
    await once(orders.#server.listen(0, "127.0.0.1"), "listening");
    return orders;
  }

  get pauseUrl(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Writes another migration and compiles the program for the image. */
  async add(column: string): Promise<void> {
    const number = this.columns.push(column);
    writeFileSync(join(this.folder, "migrations", `${number}.txt`), `add ${column}\n`);
    const env = { ...process.env, CGO_ENABLED: "0" };
    await promisify(execFile)("go", ["build", "-ldflags=-s", "-o", "orders"], { cwd: this.folder, env });
  }

  /** Starts a deployment and returns its ID once it reaches `point`. The deployment pauses there until `resume` is called. */
  async deployUntil(point: PausePoint): Promise<string> {
    const { client } = this.#harness;
    this.#pauseAt = point;
    const { id } = await client.deploy({ directory: this.folder });
    await this.#harness.until(`${id} has reached "${point}".`, async () => {
      const { failure } = await client.deployment(id);
      if (failure !== undefined) throw new Error([failure.message, ...failure.lines].join("\n"));
      return this.#waiting.length > 0;
    });
    return id;
  }

  resume(): void {
    this.#pauseAt = undefined;
    for (const response of this.#waiting.splice(0)) response.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }
}
