/**
 * Tests the package as users receive it: installed from a tarball and from a git URL, in a directory outside the repository.
 * npm's cache holds the compilers and the test runner that are installed alongside it.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";

import { Child, packedTarball, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";
import { build } from "esbuild";

import { ROOT } from "../source-files.ts";

const PACKAGES_MAX = 4;
const BYTES_MAX = 15_000_000;
const TIMEOUT_MS = 3_400_000;

const TOOLS = [
  "typescript-5@npm:typescript@5.9.3",
  "typescript-7@npm:typescript@7.1.2",
  "@types/node@26.6.13",
  "vitest@5.1.2",
];
const MODULES = [
  ["esnext", "bundler"],
  ["node16", "node16"],
  ["nodenext", "nodenext"],
];

const SERVICES = `import { service } from "holdfast";

export const shop = service("shop", {
  order: async (ctx, item: string) => {
    const paid = await ctx.run("charge", () => {
      console.log("charging");
      return "paid for " + item;
    });
    return ctx.run("ship", async () => {
      console.log("shipping");
      if (process.env["HANGS"] !== undefined) await new Promise(() => {});
      return paid + ", shipped";
    });
  },
});
`;

const PROGRAM = `import { Holdfast } from "holdfast/server";
import { shop } from "./services.ts";

const engine = await Holdfast.open({ dir: "data", services: [shop] });
console.log(await engine.call(shop.order, "a lamp", { idempotencyKey: "42" }));
await engine.close();
`;

const EVERYTHING = `import { aesGcmCodec, fetchHandler, serve, transaction, type ServedEndpoint } from "holdfast";
import { connect } from "holdfast/client";
import { Holdfast, startServer } from "holdfast/server";
import { createTestEngine } from "holdfast/testing";
import { shop } from "./services.ts";

export const endpoint: Promise<ServedEndpoint> = serve({ services: [shop] });
export const results: Promise<string>[] = [
  connect().call(shop.order, "a lamp"),
  Holdfast.open({ dir: "data", services: [shop] }).then((engine) => engine.call(shop.order, "a lamp")),
  createTestEngine({ services: [shop] }).then((engine) => engine.call(shop.order, "a lamp")),
];
// @ts-expect-error The input must be a string. This error shows that the types resolve and are not any.
void connect().call(shop.order, 1);
void [aesGcmCodec, fetchHandler, startServer, transaction];
`;

const AI_PAGE = `import type { ChatTransport, UIMessage } from "ai";
import { HoldfastChatTransport } from "holdfast/ai/transport";

export const transport: ChatTransport<UIMessage> = new HoldfastChatTransport();
`;

const AI_PROGRAM = `import { MockLanguageModelV4 } from "ai/test";
import { service } from "holdfast/v1";
import { chat, chatRoute, durable } from "holdfast/ai";
import { connect } from "holdfast/client";
import { createTestEngine } from "holdfast/testing";

const model = new MockLanguageModelV4({ doGenerate: () => Promise.reject({ statusCode: 401, message: "no key" }) });
const poet = service("poet", { write: async (ctx) => (await durable(ctx).generateText({ model, prompt: "Hi" })).text });
const engine = await createTestEngine({ services: [poet], log() {} });
console.log(await engine.call(poet.write).catch((error) => error.code));
for (const client of [engine, connect()]) chatRoute({ client, chat: chat("chat", { model }), authorize: () => true });
// @ts-expect-error A chat requires a model. This error shows that the types resolve and are not any.
chat("chat", {});
await engine.close();
`;

const testFor = (runner: string): string => `import assert from "node:assert/strict";
import { test } from "${runner}";
import { createTestEngine } from "holdfast/testing";
import { shop } from "./services.ts";

test("an order is shipped", async () => {
  const engine = await createTestEngine({ services: [shop] });
  assert.equal(await engine.call(shop.order, "a lamp"), "paid for a lamp, shipped");
  await engine.close();
});
`;

const FILES = {
  "commonjs.cts": `import { TerminalError } from "holdfast";
import type { TerminalError as Imported } from "holdfast" with { "resolution-mode": "import" };
import { TerminalError as V1Error } from "holdfast/v1";
import "holdfast/register";

export const v1Error: Imported = new V1Error("rejected");
export const error: Imported = new TerminalError("rejected");
// @ts-expect-error: the import does not have the type any.
new TerminalError("rejected").missing;
`,
  "package.json": JSON.stringify({ type: "module", private: true }),
  "services.ts": SERVICES,
  "program.ts": PROGRAM,
  "everything.ts": EVERYTHING,
  "ai-page.ts": AI_PAGE,
  "ai-program.ts": AI_PROGRAM,
  "node-test.ts": testFor("node:test"),
  "vitest.spec.ts": testFor("vitest"),
};

const MONOREPO = {
  "package.json": JSON.stringify({
    workspaces: ["api", "billing"],
    scripts: { dev: "holdfast dev api/src/services.ts" },
  }),
  "billing/package.json": JSON.stringify({ name: "@shop/billing", type: "module", exports: "./index.ts" }),
  "billing/index.ts": `import { TerminalError } from "holdfast";
export class Declined extends TerminalError { constructor(readonly card: string) { super("declined"); } }`,
  "api/package.json": JSON.stringify({ name: "api" }),
  "api/tsconfig.json": JSON.stringify({
    compilerOptions: { module: "nodenext", paths: { "@/*": ["./src/*"] } },
  }),
  "api/src/steps.ts": 'export enum Step { Charge = "charge", Reserve = "reserve" }',
  "api/src/services.ts": `import { Context, service } from "holdfast";
import { Declined } from "@shop/billing";
import { Step } from "@/steps";
export const orders = service("orders", {
  place: async (ctx: Context) => {
    await ctx.run(Step.Charge, () => 1);
    await ctx.sleep("1h");
  },
  decline: async () => { throw new Declined("visa"); },
});`,
};

/** The `holdfast` command runs on the first `node` in PATH. */
const environment = { PATH: [dirname(process.execPath), process.env["PATH"]].join(delimiter) };

describe("the package from a tarball", { timeout: TIMEOUT_MS }, () => {
  const { folder, run, binary } = suite(packedTarball);

  it("runs and checks a CommonJS application in a monorepo", async (t) => {
    const project = join(folder, "monorepo");
    for (const [path, text] of Object.entries(MONOREPO)) {
      mkdirSync(dirname(join(project, path)), { recursive: true });
      writeFileSync(join(project, path), text);
    }
    const options = { directory: project, environment };
    await runProgram("npm", ["install", "--offline", "--no-audit", "--no-fund"], options);
    const { adminUrl, ingressUrl } = await dev(t, project);
    const declined = await fetch(`${ingressUrl}/orders/decline`, { method: "POST" });
    assert.match(
      await declined.text(),
      /declined/,
      "the library's TerminalError is that of the application's SDK",
    );

    const { invocationId } = await fetch(`${ingressUrl}/orders/place/send`, { method: "POST" }).then((sent) =>
      sent.json(),
    );
    const journal = () =>
      fetch(`${adminUrl}/invocations/${invocationId}/journal`).then((response) => response.text());
    await until(async () => (await journal()).includes('"type":"Sleep"'), "the order sleeps");
    const changed = MONOREPO["api/src/services.ts"].replace("Step.Charge", "Step.Reserve");
    writeFileSync(join(project, "api/src/next.ts"), changed);
    const args = ["check", "next.ts", "--against", adminUrl, "--json"];
    const check = new Child({
      command: binary(".bin/holdfast"),
      args,
      directory: join(project, "api/src"),
      environment,
    });
    assert.equal(JSON.parse((await check.ended).stdout).groups[0].place, "next.ts:6");
  });

  for (const [type, module] of [
    [undefined, "commonjs"],
    [undefined, "esnext"],
    ["commonjs", "nodenext"],
    ["module", "nodenext"],
  ])
    it(`writes a test that loads the project's imports (type ${type}, module ${module})`, async () => {
      const directory = join(folder, `imports ${type} ${module}`);
      mkdirSync(join(directory, "src"), { recursive: true });
      for (const [path, text] of Object.entries({
        "package.json": JSON.stringify({ name: "shop", type }),
        "tsconfig.json": JSON.stringify({ compilerOptions: { module, paths: { "@/*": ["./src/*"] } } }),
        "src/db.ts": 'export enum Table { Orders = "orders" }',
      }))
        writeFileSync(join(directory, path), text);
      const { services } = JSON.parse(
        await run(binary(".bin/holdfast"), "init", directory, "--no-install", "--json"),
      );
      const imports = `import { Table as A } from "./db";
import { Table as B } from "./db.js";
import { Table as C } from "@/db";
console.log(A.Orders, B.Orders, C.Orders);
`;
      writeFileSync(join(directory, services), imports + readFileSync(join(directory, services), "utf8"));
      const tested = await runProgram("npm", ["test"], { directory, environment });
      assert.match(tested, /orders orders orders[^]*switching traffic[^]* pass 1$/m);
    });

  it("scaffolds a project whose workflow survives `kill -9`", async (t) => {
    const printed = await run(binary(".bin/holdfast"), "init", "first", "--no-install");
    const [rules] = /node_modules\S+\.md/.exec(printed);
    assert.match(readFileSync(join(folder, rules), "utf8"), /^# Rules for coding assistants/);
    const project = join(folder, "first");
    const tested = await runProgram(process.execPath, ["--test", "--test-reporter=tap"], {
      directory: project,
    });
    assert.match(tested, /^# pass 1$/m);

    const { adminUrl, ingressUrl, ...first } = await dev(t, project);
    const { invocationId } = await fetch(`${ingressUrl}/deploy/shop-42/run/send`).then((sent) => sent.json());
    assert.equal(await first.logged(), "building shop-42");
    const sleeps = async () => {
      const journal = await fetch(`${adminUrl}/invocations/${invocationId}/journal`);
      return (await journal.text()).includes('"type":"Sleep"');
    };
    await until(sleeps, "the workflow sleeps");
    await first.child.kill();

    const second = await dev(t, project);
    assert.equal(await second.logged(), "switching traffic to image-of-shop-42");
  });

  it("explains how to install the Kafka client if a cluster is configured", async () => {
    const script = `import { Holdfast } from "holdfast/server";
const kafka = { clusters: [{ name: "main", brokers: ["broker.invalid:9092"] }] };
await Holdfast.open({ dir: "kafka-data", services: [], kafka }).catch((error) => console.log(error.code, error.hint));`;
    const stdout = await run(process.execPath, "--input-type=module", "--eval", script);
    assert.equal(stdout.trim(), "config-invalid Run: npm install @platformatic/kafka");
  });

  it("can be bundled into a program that embeds the engine, without the shared log drivers", async () => {
    const bundle = { entryPoints: ["program.ts"], bundle: true, platform: "node", format: "esm" } as const;
    await build({ ...bundle, absWorkingDir: folder, outfile: "bundled.mjs" });
    const stdout = await run(process.execPath, "bundled.mjs");
    assert.match(stdout, /^paid for a lamp, shipped$/m);
  });

  it("does not install the AI SDK, and bundles the chat transport for a browser without it", async () => {
    assert.ok(!readdirSync(join(folder, "node_modules")).includes("ai"));
    await build({ entryPoints: ["ai-page.ts"], bundle: true, absWorkingDir: folder, write: false });
  });

  describe("with common user tools", () => {
    before(() => run("npm", "install", "--no-audit", "--no-fund", "--save-dev", ...TOOLS, "ai@7.1.5"));

    it("runs the adapter for the AI SDK, which has types", async () => {
      assert.equal((await run(process.execPath, "ai-program.ts")).trim(), "model-rejected");
      const compilerOptions = {
        strict: true,
        module: "nodenext",
        types: ["node"],
        skipLibCheck: true,
        noEmit: true,
      };
      const project = join(folder, "tsconfig.json");
      writeFileSync(project, JSON.stringify({ compilerOptions, files: ["ai-page.ts", "ai-program.ts"] }));
      await run(process.execPath, binary("typescript-7/bin/tsc"), "--pretty", "false", "-p", project);
    });

    for (const compiler of ["typescript-5", "typescript-7"]) {
      for (const [module, moduleResolution] of MODULES) {
        it(`has types for ${compiler} with "moduleResolution": "${moduleResolution}"`, async () => {
          const compilerOptions = {
            strict: true,
            target: "es2022",
            module,
            moduleResolution,
            types: ["node"],
            skipLibCheck: false,
            noEmit: true,
            allowImportingTsExtensions: true,
          };
          const project = join(folder, "tsconfig.json");
          writeFileSync(
            project,
            JSON.stringify({ compilerOptions, files: ["everything.ts", "commonjs.cts"] }),
          );
          await run(process.execPath, binary(`${compiler}/bin/tsc`), "--pretty", "false", "-p", project);
        });
      }
    }

    it("runs the test engine under node:test", async () => {
      const stdout = await run(process.execPath, "--test", "--test-reporter=tap", "node-test.ts");
      assert.match(stdout, /^# pass 1$/m);
    });

    it("runs the test engine under Vitest", async () => {
      const results = join(folder, "vitest.json");
      await run(
        process.execPath,
        binary("vitest/vitest.mjs"),
        "run",
        "vitest.spec.ts",
        "--reporter=json",
        `--outputFile=${results}`,
      );
      assert.equal(JSON.parse(readFileSync(results, "utf8")).numPassedTests, 1);
    });

    // This test replaces the installed types, so it comes last.
    it("has types for the project that `init` writes, with the types of Node 20", async () => {
      await run("npm", "install", "--no-audit", "--no-fund", "--save-dev", "@types/node@20.19.43");
      await run(binary(".bin/holdfast"), "init", "node-20", "--no-install");
      // One entry point at a time, so that none depends on a library that another one loads.
      for (const entry of ["holdfast/server", "holdfast/testing"]) {
        const project = join(folder, "node-20");
        writeFileSync(join(project, "src/services.test.ts"), `export * from "${entry}";`);
        const options = ["--pretty", "false", "--skipLibCheck", "false", "-p", project];
        await run(process.execPath, binary("typescript-7/bin/tsc"), ...options);
      }
    });
  });
});

// npm builds the package in its own clone, using the same script that builds the tarball.
const skip = !existsSync(join(ROOT, ".git")) && "this is no clone";
describe("the package from a git URL", { skip, timeout: TIMEOUT_MS }, () => {
  suite(async () => `git+${pathToFileURL(ROOT).href}`);
});

/** Installs the package from `source`, and tests that it is complete and runs. */
function suite(source: () => Promise<string>) {
  const folder = new TemporaryDirectory().path;
  const run = (file: string, ...args: string[]) => runProgram(file, args, { directory: folder, environment });
  const binary = (name: string): string => join(folder, "node_modules", name);

  before(async () => {
    for (const [path, text] of Object.entries(FILES)) writeFileSync(join(folder, path), text);
    await run("npm", "install", "--no-audit", "--no-fund", await source());
  });

  it("is small and does not include its own runtime", () => {
    const packages = readdirSync(binary("")).flatMap((name) =>
      name.startsWith("@") ? readdirSync(binary(name)) : name.startsWith(".") ? [] : [name],
    );
    assert.ok(packages.length <= PACKAGES_MAX, packages.join(", "));
    const files = readdirSync(binary(""), { recursive: true, withFileTypes: true });
    const bytes = files
      .filter((entry) => entry.isFile())
      .reduce((sum, { parentPath, name }) => sum + statSync(join(parentPath, name)).size, 0);
    assert.ok(bytes <= BYTES_MAX, `${bytes} bytes`);
    assert.deepEqual(readdirSync(binary(".bin")), ["holdfast"]);
  });

  it("has no declaration that needs node:sqlite, which the types of Node 20 lack", () => {
    const types = binary("holdfast/dist/types");
    const offenders = readdirSync(types, { recursive: true, encoding: "utf8" }).filter(
      (path) => path.endsWith(".d.ts") && readFileSync(join(types, path), "utf8").includes('"node:sqlite"'),
    );
    assert.deepEqual(offenders, []);
  });

  it("contains the license of a bundled package", () => {
    const licenses = readFileSync(binary("holdfast/dist/node/THIRD-PARTY-LICENSES.txt"), "utf8");
    assert.ok(licenses.includes(readFileSync(join(ROOT, "node_modules/jose/LICENSE.md"), "utf8").trim()));
  });

  it("contains every file that its package.json names, and the sources of its source maps", () => {
    const root = binary("holdfast");
    const {
      scripts: _,
      files: __,
      workspaces: ___,
      ...manifest
    } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
    const paths = [...JSON.stringify(manifest).matchAll(/"((?:\.\/)?(?:dist|packages)\/[^"]+)"/g)].map(
      ([, path]) => path,
    );
    assert.ok(paths.length > 10);
    for (const path of paths) assert.ok(existsSync(join(root, path)), path);
    const map = JSON.parse(readFileSync(join(root, "dist/node/index.js.map"), "utf8"));
    assert.equal(map.sourcesContent.length, map.sources.length);
  });

  it("provides the holdfast command", async () => {
    assert.match(await run(binary(".bin/holdfast"), "version"), /^holdfast \d/);
  });

  it("resumes an embedded workflow after `kill -9` without repeating completed steps", async () => {
    const hanging = { directory: folder, environment: { HANGS: "1" } };
    const program = new Child({ command: process.execPath, args: ["program.ts"], ...hanging });
    await program.says(/^shipping\n/m);
    await program.kill();
    assert.equal((await program.ended).stdout, "charging\nshipping\n");
    assert.equal(await run(process.execPath, "program.ts"), "shipping\npaid for a lamp, shipped\n");
  });

  return { folder, run, binary };
}

/** Starts `npm run dev` and resolves when its services are ready. */
async function dev(t, project: string) {
  const args = ["run", "--silent", "dev", "--", "--ingress-port", "0", "--admin-port", "0", "--json"];
  const child = new Child({ command: "npm", args: args, directory: project, environment });
  t.after(() => child.kill());
  const next = (name: string) =>
    child.line(name, (line) => {
      const event = JSON.parse(line);
      return event.event === name ? event : undefined;
    });
  const { adminUrl, ingressUrl } = await next("server");
  await next("ready");
  return { adminUrl, ingressUrl, child, logged: async () => (await next("log")).line };
}
