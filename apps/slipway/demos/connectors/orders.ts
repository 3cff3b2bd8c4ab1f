import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";

import type { Stage } from "../stage.ts";

/** In the Dockerfile's `RUN`, and at the end of the release command. */
export type PausePoint = "check" | "migrate";

/** The Go service in `orders/`, as its team changes it. It asks this process at two points whether it may go on. */
export class Orders implements AsyncDisposable {
  /** Those that its migrations add. */
  readonly columns: string[] = [];
  readonly folder: string;
  readonly #stage: Stage;
  readonly #waiting: ServerResponse[] = [];
  #pauseAt: PausePoint | undefined = undefined;
  readonly #server = createServer((request, response) => {
    if (request.url === `/${this.#pauseAt}`) this.#waiting.push(response);
    else response.end();
  });

  private constructor(stage: Stage) {
    this.#stage = stage;
    this.folder = join(stage.folder, "orders");
    cpSync(join(import.meta.dirname, "orders"), this.folder, { recursive: true });
  }

  static async open(stage: Stage): Promise<Orders> {
    const orders = new Orders(stage);
    await once(orders.#server.listen(0, "127.0.0.1"), "listening");
    return orders;
  }

  get pauseUrl(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Writes one more migration, and compiles the program for the image. */
  async add(column: string): Promise<void> {
    const number = this.columns.push(column);
    writeFileSync(join(this.folder, "migrations", `${number}.txt`), `add ${column}\n`);
    const env = { ...process.env, CGO_ENABLED: "0" };
    await promisify(execFile)("go", ["build", "-ldflags=-s", "-o", "orders"], { cwd: this.folder, env });
  }

  /** Begins a deployment, and returns its id when it stands at that point. It stays there until `goOn`. */
  async deployUntil(point: PausePoint): Promise<string> {
    const { client } = this.#stage;
    this.#pauseAt = point;
    const { id } = await client.deploy({ directory: this.folder });
    await this.#stage.until(`${id} has come to "${point}".`, async () => {
      const { failure } = await client.deployment(id);
      if (failure !== undefined) throw new Error([failure.message, ...failure.lines].join("\n"));
      return this.#waiting.length > 0;
    });
    return id;
  }

  goOn(): void {
    this.#pauseAt = undefined;
    for (const response of this.#waiting.splice(0)) response.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), "close");
  }
}
