/** Follows the guide in docs/guides/frameworks exactly, using the packed package in a directory outside the repository. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";

import {
  Child,
  type ChildOptions,
  freePort,
  packedTarball,
  runProgram,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";

/** The sections of the guide, by the first word of their heading in lower case. */
const SECTIONS = new Map(
  readFileSync(join(ROOT, "docs/guides/frameworks/README.md"), "utf8")
    .split(/^## /m)
    .map((text) => [text.split(/\W/, 1).join("").toLowerCase(), text]),
);
const FRAMEWORKS = ["bun", "cloudflare", "deno", "express", "fastify", "hono", "next"];
/** The packages that the guides need. The versions are pinned so that a new release cannot change the results. */
const PACKAGES = [
  "@hono/node-server@2.1.13",
  "@types/node@26.6.13",
  "@types/react@19.3.4",
  "bun@1.5.0",
  "deno@2.9.6",
  "esbuild@0.28.2",
  "express@5.3.0",
  "fastify@5.12.10",
  "hono@5.0.3",
  "next@16.5.2",
  "react@19.3.1",
  "react-dom@19.3.1",
  "typescript@5.9.3",
  "workerd@1.20261211.1",
];
const INSTALL_MS_MAX = 1_800_000;
const PORT_IN_PAGES = /\b3000\b/g;

/** A service that is served alongside the guide's workflow. The step of `hang` runs until its signal aborts. */
const PROBE = `
import { service } from "holdfast/v1";
const probe = service("probe", {
  nest: (ctx) =>
    ctx.run("outer", async () => {
      await new Promise((resolve) => setTimeout(resolve, 1));
      await ctx.run("inner", () => 1);
    }),
  order: async (ctx) => {
    const order: string[] = [];
    const branch = async (name: string, ticks: number) => {
      await ctx.run(name, () => 1);
      for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
      order.push(name);
    };
    await Promise.all([branch("first", 100), branch("second", 0)]);
    return order;
  },
  hang: (ctx) =>
    ctx.run("hang", ({ signal }) => {
      console.log("hanging");
      return new Promise<void>((_, reject) => {
        signal.addEventListener("abort", () => {
          console.log("aborted");
          reject(signal.reason);
        });
      });
    }),
});
`;

/** A workerd configuration that stands in for wrangler, which needs internet access. It runs the Worker as wrangler would. */
const workerdConfig = (date: string, flags: readonly string[]) => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [(name = "app", worker = .app)],
  sockets = [(name = "http", address = "127.0.0.1:3000", http = (), service = "app")],
);
const app :Workerd.Worker = (
  modules = [(name = "worker", esModule = embed "worker.js")],
  compatibilityDate = "${date}",
  compatibilityFlags = ${JSON.stringify(flags)},
);
`;
const GUIDE_DATE =
  /"compatibility_date": "(.+?)"/.exec(SECTIONS.get("cloudflare") ?? "")?.[1] ?? assert.fail();
const BUNDLE =
  "esbuild worker.ts --bundle --format=esm --outfile=worker.js --conditions=workerd,worker,browser --external:node:*";

/** The differences from the guide. */
interface Variant {
  readonly date?: string;
  readonly flags?: readonly string[];
  readonly entry?: string;
}

describe("the framework guides", () => {
  const directory = new TemporaryDirectory();
  const environment = {
    PATH: [join(directory.path, "node_modules/.bin"), dirname(process.execPath), process.env["PATH"]].join(
      ":",
    ),
    NEXT_TELEMETRY_DISABLED: "1",
    DENO_NO_UPDATE_CHECK: "1",
  };
  let server: Child;
  let urls: { readonly ingressUrl: string; readonly adminUrl: string };
  let key: string;

  const here = (options: Partial<ChildOptions>) => ({
    directory: directory.path,
    ...options,
    environment: { ...environment, ...options.environment },
  });
  const start = (command: string, options = {}) =>
    new Child({ command: "sh", args: ["-c", command], ...here(options) });
  const run = (command: string, options = {}) => runProgram("sh", ["-c", command], here(options));
  /** Runs a command of the installed package against this test's server. */
  const holdfast = (args: string): Promise<string> =>
    run(`holdfast ${args}`, {
      environment: { HOLDFAST_ADMIN_URL: urls.adminUrl, HOLDFAST_INGRESS_URL: urls.ingressUrl },
    });

  before(
    async () => {
      const tarball = await packedTarball();
      writeFileSync(directory.file("package.json"), JSON.stringify({ private: true, type: "module" }));
      await run(`npm install --no-audit --no-fund --ignore-scripts "${tarball}" ${PACKAGES.join(" ")}`);
      // Bun is the only one of these packages that needs its install script.
      await run("node install.js", { directory: directory.file("node_modules/bun") });
      server = start("exec holdfast serve --data ./data --ingress-port 0 --admin-port 0 --json");
      urls = await server.line("the server's addresses", (line) => {
        const event = JSON.parse(line) as typeof urls & { readonly ready?: boolean };
        return event.ready === true ? event : undefined;
      });
      key = /publickeyv1_\S+/.exec(await holdfast("version --server"))?.[0] ?? assert.fail();
    },
    { timeout: INSTALL_MS_MAX },
  );
  after(async () => {
    await server.stop();
    directory[Symbol.dispose]();
  });

  /** Writes the files of a guide, runs its commands and returns the running app. */
  const follow = async (section: string, port: number, variant: Variant = {}): Promise<Child> => {
    const { date = GUIDE_DATE, flags = [], entry = "holdfast/v1" } = variant;
    const folder = directory.make(`${section}-${port}`);
    const at = { directory: folder, environment: { PORT: String(port) } };
    for (const [path, text] of [...filesIn("define"), ...filesIn(section)])
      write(join(folder, path), text, port);
    const handlers = join(folder, "holdfast.ts");
    const served = readFileSync(handlers, "utf8")
      .replace("publickeyv1_…", key)
      .replace("[signup]", "[signup, probe]");
    writeFileSync(handlers, (PROBE + served).replaceAll("holdfast/v1", entry));
    let commands = commandsIn(section);
    if (section === "cloudflare") {
      write(join(folder, "config.capnp"), workerdConfig(date, flags), port);
      commands = [BUNDLE, "workerd serve config.capnp"];
    }
    for (const command of commands.slice(0, -1)) await run(command, at);
    return start(`exec ${commands.at(-1)}`, at);
  };

  const register = async (app: Child, port: number): Promise<void> => {
    const url = `http://localhost:${port}/api/holdfast`;
    await until(
      async () => app.exit !== undefined || (await fetch(`${url}/health`).catch(() => undefined))?.ok,
      () => app.failure("the app does not answer").message,
    );
    await holdfast(`deployments register ${url}`);
  };

  // The NestJS guide needs a generated project, so packages/cli/src/init/real-projects.long.test.ts follows it.
  for (const section of FRAMEWORKS) {
    it(`${section}: the app runs a workflow, and a cancellation stops a step`, async () => {
      const port = await freePort();
      await using app = await follow(section, port);
      await register(app, port);

      const { ingressUrl } = urls;
      const called = await post(`${ingressUrl}/signup/${section}/run`, '"ada@example.com"');
      assert.match(String(called), /^[0-9a-f-]{36}$/);
      await app.says(/Welcome, ada@example\.com!/);

      const { invocationId } = (await post(`${ingressUrl}/probe/hang/send`)) as { invocationId: string };
      await app.says(/hanging/);
      await holdfast(`invocations cancel ${invocationId}`);
      await app.says(/aborted/);
      // The app logs the abort before the server has recorded it.
      await until(async () =>
        /^Status +cancelled/m.test(await holdfast(`invocations describe ${invocationId}`)),
      );
    });
  }

  for (const variant of [{ date: "2026-08-04" }, { date: "2024-09-23", flags: ["nodejs_compat"] }])
    it(`cloudflare with ${JSON.stringify(variant)}: results arrive in order, and a nested step fails`, async () => {
      const port = await freePort();
      await using app = await follow("cloudflare", port, variant);
      await register(app, port);
      assert.deepEqual(await post(`${urls.ingressUrl}/probe/order`), ["first", "second"]);
      await post(`${urls.ingressUrl}/probe/nest/send`);
      await app.says(/NestedOperationError: ctx\.run cannot be used inside/);
    });

  for (const variant of [
    { date: "2026-08-03" },
    { date: "2026-08-03", flags: ["nodejs_als"] },
    { date: "2024-09-22", flags: ["nodejs_compat"] },
  ])
    it(`cloudflare with ${JSON.stringify(variant)}: the Worker does not start, and names the flag`, async () => {
      await using app = await follow("cloudflare", await freePort(), variant);
      await until(() => app.exit !== undefined);
      assert.match((await app.ended).stderr, /"signup" uses holdfast\/v1.*"nodejs_compat".*new address/);
    });

  it("cloudflare without Node.js compatibility: the older rules keep their timing, and warn once", async () => {
    const port = await freePort();
    await using app = await follow("cloudflare", port, { date: "2026-08-03", entry: "holdfast" });
    await register(app, port);
    // Release 0.5 delivers the second result before the first branch has continued.
    assert.deepEqual(await post(`${urls.ingressUrl}/probe/order`), ["second", "first"]);
    // `stop` would end only the launcher of workerd.
    await app.kill();
    assert.equal((await app.ended).stderr.match(/cannot detect nested steps.*nodejs_compat/g)?.length, 1);
  });
});

async function post(url: string, body?: string): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(
    url,
    body === undefined ? { method: "POST" } : { method: "POST", headers, body },
  );
  assert.ok(response.ok, `${url} answered ${response.status}`);
  return response.json();
}

function write(path: string, text: string, port: number): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text.replace(PORT_IN_PAGES, String(port)));
}

/** Returns the code blocks whose first line is a comment with a file name. */
function filesIn(section: string): ReadonlyArray<readonly [path: string, text: string]> {
  const blocks = (SECTIONS.get(section) ?? assert.fail(section)).matchAll(
    /^```\w+\n\/\/ (\S+)\n([\s\S]*?)^```/gm,
  );
  return Array.from(blocks, ([, path = "", text = ""]) => [path, text]);
}

/** Returns the shell commands in a guide. The last one starts the app. */
function commandsIn(section: string): readonly string[] {
  const blocks = (SECTIONS.get(section) ?? assert.fail(section)).matchAll(/^```sh\n([\s\S]*?)^```/gm);
  return Array.from(blocks, ([, text = ""]) => text.trim().split("\n")).flat();
}
