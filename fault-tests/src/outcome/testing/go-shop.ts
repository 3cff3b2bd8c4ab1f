/** A server, the processes of the Go program in `go-releases`, and their customers. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect as connectSocket, createServer } from "node:net";
import { pipeline } from "node:stream";

import { type AdminClient, connect } from "@holdfast/client";
import { Child, type EngineProcess, holdfast, until } from "@holdfast/testkit";

const STEPS = ["reserve", "charge", "ship", "notify"];
const ORDERS_PER_ROUND = 4;

export interface GoProcess {
  readonly child: Child;
  readonly url: string;
}

/** Returns "STEP ORDER" once for each idempotency key. */
export function booksOf(processes: readonly GoProcess[]): string[] {
  const lines = processes.flatMap(({ child }) => child.output.match(/(?<=^book ).*(?=\n)/gm) ?? []);
  return [...new Set(lines)].map((line) => line.split(" ", 2).join(" "));
}

export class GoShop implements AsyncDisposable {
  readonly #server: EngineProcess;
  readonly #admin: AdminClient;
  readonly #program: string;
  readonly #processes: GoProcess[] = [];
  readonly #resources = new AsyncDisposableStack();
  readonly #orders: string[] = [];
  #unapproved: string[] = [];

  constructor(server: EngineProcess, program: string) {
    this.#server = this.#resources.use(server);
    this.#admin = connect({ url: server.ingressUrl, adminUrl: server.adminUrl }).admin;
    this.#program = program;
  }

  async start(release: string): Promise<GoProcess> {
    const child = this.#resources.use(new Child({ command: this.#program, args: [release] }));
    const [, port] = await child.says(/^ready .*:(\d+)/m);
    const started = { child, url: `http://127.0.0.1:${port}` };
    this.#processes.push(started);
    return started;
  }

  /** Returns the URL of a load balancer that passes each connection to the next of `replicas`. The caller may change the array. */
  async balance(replicas: readonly GoProcess[]): Promise<string> {
    let count = 0;
    const balancer = createServer({ noDelay: true }, (socket) => {
      const port = Number(new URL(replicas[count++ % replicas.length]?.url ?? "").port);
      pipeline(socket, connectSocket({ host: "127.0.0.1", port, noDelay: true }), socket, () => {});
    });
    this.#resources.defer(() => void balancer.close());
    await once(balancer.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${(balancer.address() as AddressInfo).port}`;
  }

  /** Runs a command of the CLI, which must succeed. */
  async command(...args: string[]): Promise<void> {
    const { code, stdout, stderr } = await holdfast([...args, "--admin-url", this.#server.adminUrl]);
    assert.equal(code, 0, stdout + stderr);
  }

  /** Completes the orders of the previous round, and leaves new ones in flight. */
  async runRound(fields: object = {}): Promise<void> {
    await this.#approve();
    this.#unapproved = Array.from(
      { length: ORDERS_PER_ROUND },
      (_, index) => `order-${this.#orders.length + index}`,
    );
    this.#orders.push(...this.#unapproved);
    await Promise.all(this.#unapproved.map((id) => this.#post(`checkout/${id}/run/send`, { id, ...fields })));
    await this.#settle();
  }

  /** Completes all orders, and asserts that each step has taken effect once for each of them. */
  async audit(): Promise<void> {
    await this.#approve();
    await this.#settle();
    await Promise.all(this.#processes.map(({ child }) => child.stop().then(() => child.ended)));
    const expected = this.#orders.flatMap((id) => STEPS.map((step) => `${step} ${id}`));
    assert.deepEqual(booksOf(this.#processes).toSorted(), expected.toSorted());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #approve(): Promise<void> {
    await Promise.all(
      this.#unapproved
        .splice(0)
        .map((id) => this.#post(`restate/promises/checkout/${id}/approval/resolve`, true)),
    );
  }

  /** Waits until the books have the entries that are due, or until an invocation has failed or paused. */
  async #settle(): Promise<void> {
    const due = this.#orders.length * STEPS.length - this.#unapproved.length * (STEPS.length - 1);
    const isSettled = async (): Promise<boolean> => {
      for (const filter of [{ result: "failure" }, { status: ["paused"] }] as const)
        if ((await this.#admin.invocations.list(filter)).items.length > 0) return true;
      return booksOf(this.#processes).length >= due;
    };
    await until(isSettled, `${due} entries in the books`, { pauseMs: 50 });
  }

  async #post(path: string, body: unknown): Promise<void> {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${this.#server.ingressUrl}/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
    assert.ok(response.ok, await response.text());
  }
}
