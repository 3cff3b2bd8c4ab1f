/** The demo's projects and the history of their deployments. */

import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

import { followDeployment } from "../../../../operations/follow-deployment.ts";
import type { SlipwayClient } from "../../../api/client.ts";

interface DemoRoute {
  readonly path: string;
  /** The typical response time. */
  readonly ms: number;
  /** The route's relative share of the live traffic. */
  readonly weight: number;
  readonly status?: number;
  readonly error?: string;
}

const TIMEOUT = `Error: connection to inventory-db timed out after 250ms
    at Pool.acquire (dist/lib/database.js:88:13)
    at async reserveItems (dist/routes/cart.js:41:5)`;
const TYPE_ERROR = `src/routes/cart.ts:57:31 - error TS2339: Property 'discountCode' does not exist on type 'Cart'.

57   const discount = await find(cart.discountCode);
                                      ~~~~~~~~~~~~

Found 1 error in src/routes/cart.ts:57`;

/** `rate` is the peak number of requests per second, and `ms` is the median latency. */
export const PROJECTS = {
  storefront: {
    rate: 4,
    ms: 30,
    routes: [
      { path: "/", ms: 18, weight: 25 },
      { path: "/products/linen-shirt", ms: 34, weight: 25 },
      { path: "/products/wool-scarf", ms: 34, weight: 15 },
      { path: "/search?q=boots", ms: 85, weight: 14 },
      { path: "/cart", ms: 42, weight: 17 },
      { path: "/products/sold-out", ms: 9, weight: 3, status: 404 },
      { path: "/cart/reserve", ms: 250, weight: 1, status: 500, error: TIMEOUT },
    ],
  },
  "payments-api": {
    rate: 1.5,
    ms: 85,
    routes: [
      { path: "/v1/charges", ms: 120, weight: 60 },
      { path: "/v1/customers/cus_8431", ms: 25, weight: 37 },
      { path: "/v1/refunds", ms: 6, weight: 3, status: 401 },
    ],
  },
  docs: { rate: 0.6, ms: 4, routes: [{ path: "/guides/returns", ms: 4, weight: 1 }] },
  backoffice: { rate: 0.15, ms: 55, routes: [{ path: "/orders?status=open", ms: 65, weight: 1 }] },
} satisfies Record<string, { rate: number; ms: number; routes: readonly DemoRoute[] }>;

export type ProjectName = keyof typeof PROJECTS;

interface Version {
  readonly settings?: object;
  readonly buildMs?: number;
  readonly buildError?: string;
}

/** Deploys the demo projects from directories below `root`. */
export class Team {
  readonly #root: string;
  readonly #url: string;
  readonly #client: SlipwayClient;

  constructor(root: string, url: string, client: SlipwayClient) {
    this.#root = root;
    this.#url = url;
    this.#client = client;
  }

  async deployAll(): Promise<void> {
    await Promise.all([this.#storefront(), this.#others()]);
  }

  /** Deploys a directory. Resolves with the deployment's ID as soon as the deployment is recorded. */
  async deploy(project: ProjectName, version: Version = {}): Promise<string> {
    return (await this.#client.deploy({ directory: this.#write(project, version) })).id;
  }

  async #storefront(): Promise<void> {
    const target = { project: "storefront" };
    const variables = "DATABASE_URL=postgres://shop@db.internal/shop\nSESSION_SECRET=not-a-real-secret";
    await this.#client.importVariables(target, { file: variables });
    await this.#client.setVariable(target, "LOG_LEVEL", { value: "info", isSecret: false });
    await this.#client.addDomain(target, "shop.example.com");
    const push = (author: string, message: string, version: Version = {}, branch = "main"): Promise<void> =>
      this.#push("storefront", { author, message, branch }, version);
    await push("frontend-team", "Show delivery estimates on product pages");
    await push("checkout-team", "Apply discount codes in the cart", { buildError: TYPE_ERROR });
    await push("platform-team", "Cache inventory lookups per session");
    await this.#client.rollBack(target, { reason: "Cart requests time out since the inventory cache" });
    const settings = {
      regions: ["fra", "iad"],
      instances: 2,
      release: "echo Applied migration 0042_add_stock_index",
      processes: { emails: "exec node worker.mjs" },
    };
    await push("platform-team", "Release database connections after inventory lookups", { settings });
    await push("frontend-team", "Try a one-page checkout", {}, "one-page-checkout");
  }

  async #others(): Promise<void> {
    const commit = { author: "checkout-team", message: "Retry declined cards once", branch: "main" };
    await this.#push("payments-api", commit, { settings: { regions: ["fra", "iad"] } });
    for (const project of ["docs", "backoffice"] as const) {
      const id = await this.deploy(project);
      const { signal } = new AbortController();
      await followDeployment({ read: () => this.#client.deployment(id), onChange: () => undefined, signal });
    }
  }

  async #push(
    project: ProjectName,
    { author, message, branch }: Readonly<Record<"author" | "message" | "branch", string>>,
    version: Version,
  ): Promise<void> {
    const cwd = this.#write(project, version);
    writeFileSync(join(cwd, "CHANGES"), `${message}\n`);
    const env = { PATH: process.env["PATH"], GIT_CONFIG_NOSYSTEM: "1" };
    const git = (...args: readonly string[]) => promisify(execFile)("git", args, { cwd, env });
    await git("init", "--quiet", "--initial-branch=main");
    await git("add", "--all");
    await git("-c", `user.name=${author}`, "-c", "user.email=team@example.com", "commit", "-m", message);
    await git("push", `${this.#url}/git/${project}`, `main:${branch}`).catch((error: unknown) => {
      if (version.buildError === undefined) throw error;
    });
  }

  #write(name: ProjectName, { settings, ...build }: Version): string {
    const directory = join(this.#root, name);
    mkdirSync(directory, { recursive: true });
    for (const file of ["server.mjs", "worker.mjs", "build.mjs"])
      copyFileSync(join(import.meta.dirname, file), join(directory, file));
    const commands = { install: "", build: "node build.mjs", start: "exec node server.mjs" };
    writeFileSync(join(directory, "slipway.json"), JSON.stringify({ name, ...commands, ...settings }));
    writeFileSync(join(directory, "app.json"), JSON.stringify({ routes: PROJECTS[name].routes, ...build }));
    return directory;
  }
}
