/** Runs `init` from the tarball in projects that the frameworks' own generators create, and with each package manager. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { before, describe, it } from "node:test";

import { Child, freePort, packedTarball, runProgram, TemporaryDirectory, until } from "@holdfast/testkit";

import { planInitPackageInstalls } from "./install-packages.ts";
import { findPackageManager } from "./package-commands.ts";

const NEST = "new . --skip-git --skip-install --package-manager npm";
const NEST_12 = `npx --yes @nestjs/cli@12.0.15 ${NEST} --no-observe --skip-skills --no-interactive`;
/** The empty template has no web fonts, which the build would download. */
const NEXT =
  "npx --yes create-next-app@16.4.3 . --yes --empty --eslint --no-tailwind --skip-install --disable-git";

const FRAMEWORKS = {
  // The lint script of this template would repair formatting errors instead of reporting them.
  "NestJS 11 with Jest": [`npx --yes @nestjs/cli@11 ${NEST}`, 'npm pkg set "scripts.lint=eslint src test"'],
  "NestJS 12 with Jest": [`${NEST_12} --type cjs`],
  "NestJS 12 with Vitest": [`${NEST_12} --type esm`],
  "Next.js in TypeScript": [`${NEXT} --ts`],
  "Next.js in JavaScript": [`${NEXT} --js`],
  "Vite with Vitest and jsdom": [
    "npx --yes create-vite@9.4.1 . --template react-ts --no-interactive",
    'npm pkg set "scripts.test=vitest run --environment jsdom" devDependencies.vitest=5.1.2 devDependencies.jsdom=26',
  ],
};

const MANAGERS = [
  { name: "npm", source: "npm@11" },
  { name: "pnpm", source: "pnpm@12.31.0", files: () => ({ "pnpm-workspace.yaml": "packages: [api]\n" }) },
  { name: "yarn", source: "yarn@1.22.22" },
  {
    name: "yarn",
    source: "@yarnpkg/cli-dist@4.19.0",
    files: (registry) => ({ ".yarnrc.yml": `nodeLinker: node-modules\nnpmRegistryServer: ${registry}\n` }),
  },
  { name: "bun", source: "bun@1.5.0" },
];

/** A project in a path with a space. Packages that are installed in `tools` are on its PATH. */
class Project implements Disposable {
  readonly #home = new TemporaryDirectory();
  readonly tools = this.#home.make("tools");
  readonly directory = join(this.#home.make("my projects"), "shop");
  readonly #environment;

  constructor() {
    mkdirSync(this.directory);
    const system = process.env.PATH.split(delimiter).filter((path) => !path.includes("node_modules"));
    const inherited = Object.keys(process.env).filter((name) =>
      /^npm_(package|config_(local_prefix|user_agent))/.test(name),
    );
    this.#environment = {
      ...Object.fromEntries(inherited.map((name) => [name, undefined])),
      PATH: [join(this.tools, "node_modules/.bin"), dirname(process.execPath), ...system].join(delimiter),
      NODE_TEST_CONTEXT: undefined,
      HOLDFAST_INGRESS_PORT: "0",
      HOLDFAST_ADMIN_PORT: "0",
      NEXT_TELEMETRY_DISABLED: "1",
      YARN_ENABLE_TELEMETRY: "0",
      YARN_ENABLE_IMMUTABLE_INSTALLS: "false",
      npm_config_audit: "false",
      npm_config_prefer_offline: "true",
    };
  }

  write(files): void {
    for (const [path, contents] of Object.entries(files)) {
      mkdirSync(dirname(join(this.directory, path)), { recursive: true });
      writeFileSync(
        join(this.directory, path),
        typeof contents === "string" ? contents : JSON.stringify(contents),
      );
    }
  }

  manifest() {
    return JSON.parse(readFileSync(join(this.directory, "package.json"), "utf8"));
  }

  run(line: string, directory = this.directory): Promise<string> {
    return runProgram("sh", ["-c", line], { directory, environment: this.#environment });
  }

  start(line: string, directory = this.directory): Child {
    return new Child({ command: "sh", args: ["-c", line], directory, environment: this.#environment });
  }

  /** Runs `init` and the two commands that it prints. Returns its result. */
  async initialize(path = ".") {
    const init = async () => JSON.parse(await this.run(`node_modules/.bin/holdfast init ${path} --json`));
    const result = await init();
    const { commands, directory } = result;
    assert.match(await this.run(`${commands.test} 2>&1`, directory), /switching traffic to image-of-shop-42/);
    await using dev = this.start(commands.dev, directory);
    await dev.says(/\/deploy\//);
    assert.deepEqual(await init(), { ...result, written: [], installed: [] });
    return result;
  }

  [Symbol.dispose](): void {
    this.#home[Symbol.dispose]();
  }
}

describe("`init` in an existing project", { timeout: 3_000_000 }, () => {
  let tarball;
  before(async () => (tarball = await packedTarball()));

  for (const [name, commands] of Object.entries(FRAMEWORKS))
    it(`${name}: the build, the linter and the tests pass`, async () => {
      using project = new Project();
      for (const command of [...commands, `npm install "${tarball}"`]) await project.run(command);
      const { scripts, ...settings } = project.manifest();
      const result = await project.initialize();
      assert.equal(result.commands.test, "npm test");
      assert.ok(!result.written.includes("tsconfig.json"));
      const after = project.manifest();
      assert.deepEqual(after, { ...settings, scripts: { ...after.scripts, ...scripts } });
      await project.run("npm run build && npm run lint");
      if (name.startsWith("NestJS")) await followNestGuide(project);
    });

  for (const [runner, script, test] of [
    [
      "jest@29.7.0",
      "jest",
      'it("loads", () => void [require("holdfast/server"), require("holdfast/client")]);',
    ],
    ["mocha@11", "mocha 'src/**/*.test.*'", 'it("passes", () => {});'],
    ["bun@1.5.0", "bun test", 'it("passes", () => {});'],
  ])
    it(`JavaScript with ${runner}: the tests pass`, async () => {
      using project = new Project();
      project.write({ "package.json": { scripts: { test: script } }, "src/own.test.js": test });
      await project.run(`npm install ${runner} "${tarball}"`);
      await project.initialize();
      await project.run("npm test");
    });

  for (const { name, source, files } of MANAGERS)
    it(`a workspace of ${source} that was initialized on another platform`, async () => {
      using project = new Project();
      await project.run(`npm install --prefix . ${source}`, project.tools);
      const registry = (await project.run("npm config get registry")).trim();
      const dependencies = { holdfast: `file:${tarball}` };
      project.write({
        "package.json": {
          private: true,
          workspaces: ["api"],
          dependencies,
        },
        "api/package.json": { name: "api", version: "1.0.0", dependencies },
        // Yarn does not use npm's registry setting.
        ".yarnrc": `registry "${registry}"\n`,
        ...files?.(registry),
      });
      await project.run(`${name} install`);
      project.write({
        "package.json": { ...project.manifest(), optionalDependencies: nodesOfOtherPlatforms(project) },
      });
      await project.run(`${name} install${name === "pnpm" ? " --no-frozen-lockfile" : ""}`);
      for (const path of ["api", "."]) {
        const { commands, installed } = await project.initialize(path);
        assert.equal(commands.dev, `${name} run dev`);
        assert.deepEqual(installed, ["typescript", "@types/node"]);
      }
      assert.equal(existsSync(join(project.directory, "package-lock.json")), name === "npm");
      await project.run("node_modules/.bin/tsc");
    });
});

/** Returns the dependencies that `init` would add on Windows and macOS machines with an old Node. */
function nodesOfOtherPlatforms({ directory }: Project) {
  const installations = ["win32", "darwin"].flatMap((platform) =>
    planInitPackageInstalls({}, findPackageManager(directory), {
      platform,
      arch: "arm64",
      nodeVersion: "20.19.0",
    }),
  );
  return Object.fromEntries(installations.map(({ packages }) => packages[0].split("@")));
}

async function followNestGuide(project: Project): Promise<void> {
  await using server = project.start("node_modules/.bin/holdfast serve --json");
  const { adminUrl, ingressUrl } = await server.line("ready", (line) =>
    JSON.parse(line).ready ? JSON.parse(line) : undefined,
  );
  const holdfast = (args) =>
    project.run(
      `HOLDFAST_ADMIN_URL=${adminUrl} HOLDFAST_INGRESS_URL=${ingressUrl} node_modules/.bin/holdfast ${args}`,
    );
  const [key] = /publickeyv1_\S+/.exec(await holdfast("version --server"));
  const extension = project.manifest().type === "module" ? ".js" : "";
  const page = readFileSync(
    join(import.meta.dirname, "../../../../docs/guides/frameworks/README.md"),
    "utf8",
  );
  const section = page.split(/^## /m).find((text) => text.startsWith("NestJS\n"));
  for (const [, path, code] of section.matchAll(/^```ts\n\/\/ (\S+)\n([^]*?)^```/gm))
    project.write({ [path]: code.replace("publickeyv1_…", key).replace('.js"', `${extension}"`) });
  const appModule = readFileSync(join(project.directory, "src/app.module.ts"), "utf8").replace(
    "imports: [",
    "$&HoldfastModule",
  );
  project.write({
    "src/app.module.ts": `import { HoldfastModule } from "./holdfast.module${extension}";\n${appModule}`,
  });
  await project.run("npm test -- holdfast.module");

  const port = await freePort();
  const main = readFileSync(join(project.directory, "src/main.ts"), "utf8");
  project.write({ "src/main.ts": main.replace(/listen\(.*\)/, `listen(${port}, "127.0.0.1")`) });
  await using app = project.start("npm start");
  const url = `http://127.0.0.1:${port}/api/holdfast`;
  await app.says(/successfully started/);
  await until(async () => (await fetch(`${url}/health`).catch(() => undefined))?.ok);
  await holdfast(`deployments register ${url}`);
  assert.match(await holdfast(`call signup/ada/run '"ada@example.com"'`), /[0-9a-f-]{36}/);
  await app.says(/Welcome, ada@example\.com!/);
}
