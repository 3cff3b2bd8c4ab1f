import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

import { runInProcess } from "../testing/run-in-process.ts";

const ENV_FILES = "--optional-env-file .env --optional-env-file .env.local";

function project(t, files = {}) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-init-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(
      join(directory, path),
      typeof text === "string" || Buffer.isBuffer(text) ? text : JSON.stringify(text),
    );
  }
  const init = async (path = ".") => {
    const { code, stdout, stderr } = await runInProcess(["init", path, "--no-install", "--json"], {
      directory,
    });
    return code === 0 ? JSON.parse(stdout) : { code, ...JSON.parse(stderr) };
  };
  return { init, read: (path, encoding = "utf8") => readFileSync(join(directory, path), encoding) };
}

test("an empty directory gets a project, and a second run changes nothing", async (t) => {
  const { init, read } = project(t);
  assert.deepEqual((await init()).written, [
    "package.json",
    ".gitignore",
    "src/services.ts",
    "src/services.test.ts",
    "tsconfig.json",
  ]);
  const manifest = JSON.parse(read("package.json"));
  assert.equal(manifest.type, "module");
  assert.deepEqual(manifest.scripts, {
    dev: `holdfast dev src/services.ts ${ENV_FILES}`,
    test: "node --test",
  });
  assert.match(read(".gitignore"), /^\.env\n\.env\.local$/m);
  const again = await init();
  assert.deepEqual(again.written, []);
  assert.deepEqual(again.commands, { dev: "npm run dev", test: "npm test" });
});

for (const entry of ["holdfast", "holdfast/v1"])
  test(`existing services that import ${entry} get no second sample`, async (t) => {
    const { init } = project(t, { "src/services.ts": `import { service } from "${entry}";` });
    const { services, written } = await init();
    assert.deepEqual([services, written], ["src/services.ts", ["package.json", ".gitignore"]]);
  });

test("scripts of other tools are kept, and `init` does not suggest running them", async (t) => {
  const scripts = { dev: "nodemon index.js", test: "jest" };
  const { init } = project(t, { "package.json": JSON.stringify({ type: "module", scripts }) });
  const commands = { dev: "npm run dev:holdfast", test: "npm run test:holdfast" };
  assert.deepEqual((await init()).commands, commands);
  assert.deepEqual((await init()).commands, commands);
});

test("the dependencies that `npm install` wrote are kept", async (t) => {
  const dependencies = { holdfast: "file:../holdfast-0.1.0.tgz" };
  const { init, read } = project(t, { "package.json": JSON.stringify({ dependencies }) });
  assert.equal((await init()).services, "src/services.ts");
  assert.deepEqual(JSON.parse(read("package.json")).dependencies, dependencies);
});

test("a CommonJS project keeps its module type, its scripts and its formatting", async (t) => {
  const text = `\uFEFF{\r\n\t"name": "shop",\r\n\t"scripts": {\r\n\t\t"dev": "vite",\r\n\t\t"test": "echo \\"Error: no test specified\\" && exit 1"\r\n\t}\r\n}\r\n`;
  const { init, read } = project(t, { "package.json": text, ".gitignore": "/node_modules\r\ndist" });
  const { services, commands } = await init();
  assert.equal(services, "src/services.mts");
  assert.deepEqual(commands, { dev: "npm run dev:holdfast", test: "npm test" });
  const written = read("package.json");
  assert.match(written, /^\uFEFF\{\r\n\t"name": "shop",\r\n/);
  assert.deepEqual(JSON.parse(written.slice(1)), {
    name: "shop",
    scripts: {
      dev: "vite",
      test: "node --test",
      "dev:holdfast": `holdfast dev src/services.mts ${ENV_FILES}`,
    },
  });
  assert.equal(read(".gitignore"), "/node_modules\r\ndist\r\n.holdfast/\r\nholdfast-data/\r\n");
  assert.match(read("src/services.test.mts"), /from "\.\/services\.mts"/);
});

test("an invalid package.json is reported, and nothing is written", async (t) => {
  const { init, read } = project(t, { "package.json": "{ name: 'shop' }" });
  const { code, error, message } = await init();
  assert.deepEqual([code, error], [1, "manifest-unreadable"]);
  assert.match(message, /package\.json cannot be read: /);
  assert.throws(() => read("src/services.ts"));
  assert.equal((await init("my-app")).services, "src/services.ts");
});

test("the commands use the package manager of the project or its workspace", async (t) => {
  for (const [files, expected, path] of [
    [{ "package.json": { packageManager: "yarn@4.0.0" }, "package-lock.json": "" }, "yarn test"],
    [{ "package.json": { devEngines: { packageManager: { name: "pnpm" } } } }, "pnpm test"],
    [{ "bun.lock": "" }, "bun run test"],
    [{ "pnpm-workspace.yaml": "" }, "pnpm test", "apps/api"],
    [{ "package.json": { workspaces: ["api"] }, "yarn.lock": "" }, "yarn test", "api"],
    [{ "yarn.lock": "" }, "npm test", "unrelated"],
  ])
    assert.equal((await project(t, files).init(path)).commands.test, expected);
});

const tsconfig = (compilerOptions) => ({ "tsconfig.json": { compilerOptions } });
const runner = (script, type?) => ({ "package.json": { type, scripts: { test: script } } });

/** Each case has a project's files, the two expected sample files, and the specifier that the test imports. */
const LAYOUTS = {
  "CommonJS without a package.json": [
    { "index.js": "" },
    "src/services.mjs src/services.test.mjs ./services.mjs",
  ],
  "a module named services": [
    { ...runner("vitest", "module"), ...tsconfig({ module: "nodenext" }), "src/services/index.ts": "" },
    "src/workflows.ts src/workflows.test.ts ./workflows.js",
  ],
  "an inherited rootDir": [
    {
      "tsconfig.json": '{ "extends": "./base", /* comment */ }',
      "base.json": { compilerOptions: { rootDir: "lib" } },
    },
    "lib/services.ts lib/services.test.mjs ./services.ts",
  ],
  "an implicit rootDir": [
    { ...tsconfig({}), "server/main.ts": "" },
    "server/services.ts server/services.test.mjs ./services.ts",
  ],
  "a nested implicit rootDir": [
    { ...tsconfig({ outDir: "dist" }), "src/api/main.ts": "", "src/api/db/pool.ts": "" },
    "src/api/services.ts src/api/services.test.mjs ./services.ts",
  ],
  "a compiler that cannot import ES modules from CommonJS": [
    { ...tsconfig({ module: "node16" }), "src/main.ts": "" },
    "src/services.mts src/services.test.mjs ./services.mts",
  ],
  "Jest with a test directory, and Playwright": [
    {
      ...runner("jest"),
      ...tsconfig({}),
      "e2e/a.test.ts": 'import { test } from "@playwright/test";',
      "test/a.spec.ts": "",
    },
    "src/services.ts test/services.spec.ts ../src/services",
  ],
  "Jest without TypeScript tests": [
    { ...runner("jest"), ...tsconfig({}), "src/main.ts": "", "test/a.test.js": "" },
    "src/services.ts src/services.check.mjs ./services.ts",
  ],
  "only a directory of routes": [
    {
      "tsconfig.json": {
        compilerOptions: { noEmit: true },
        include: ["next-env.d.ts", "**/*.ts", "**/*.tsx"],
      },
      "pages/index.tsx": "",
    },
    "src/services.ts src/services.test.mjs ./services.ts",
  ],
  "one included directory and no output": [
    { "tsconfig.json": { compilerOptions: { noEmit: true }, include: ["lib"] }, "lib/main.ts": "" },
    "lib/services.ts lib/services.test.mjs ./services.ts",
  ],
  "Vitest, and Playwright with fixtures": [
    {
      ...runner("vitest", "module"),
      "e2e/a.spec.js": 'import { expect, test } from "./fixtures.js";',
      "tests/unit/a.test.js": 'import { expect, test } from "vitest";',
    },
    "src/services.js tests/unit/services.test.js ../../src/services.js",
  ],
  "tests that run from the build output, and allowJs": [
    { ...runner("tsc && node --test dist/*.test.*"), ...tsconfig({ allowJs: true, outDir: "dist" }) },
    "src/services.ts src/services.check.mjs ./services.ts",
  ],
  "another runner": [
    { ...runner("ava", "module"), "index.js": "" },
    "src/services.js src/services.check.js ./services.js",
  ],
};

for (const [name, [files, expected]] of Object.entries(LAYOUTS))
  test(`the sample follows a project with ${name}`, async (t) => {
    const { init, read } = project(t, files);
    const [services, sampleTest, specifier] = expected.split(" ");
    const result = await init();
    assert.deepEqual(result.written, ["package.json", ".gitignore", services, sampleTest]);
    assert.ok(read(sampleTest).includes(`"${specifier}"`), read(sampleTest));
    assert.deepEqual(await init(), { ...result, written: [] });
  });

test("the test script of an existing project preloads the loader", async (t) => {
  const { init, read } = project(t, { "package.json": { type: "module" }, ...tsconfig({}) });
  await init();
  const { scripts } = JSON.parse(read("package.json"));
  assert.equal(scripts.test, "node --import holdfast/register --test src/services.test.mjs");
});

test("the user's own services get no sample test", async (t) => {
  const { init } = project(t, { "src/services.ts": "import { service } from 'holdfast';" });
  assert.deepEqual((await init()).written, ["package.json", ".gitignore"]);
});

test("a compiler that rejects .ts imports does not check the sample test", async (t) => {
  const { init, read } = project(t, tsconfig({ checkJs: true }));
  await init();
  assert.match(read("src/services.test.mjs"), /^\/\/ @ts-nocheck/);
  assert.ok((await project(t, tsconfig({})).init("nested")).written.includes("src/services.test.mjs"));
});

test("a later run keeps the services file that the dev script names", async (t) => {
  for (const path of ["src/services.ts", "jobs/all.ts"]) {
    const scripts = { dev: `holdfast dev --fresh ./${path}`, test: "node --test" };
    const { init } = project(t, { "package.json": { scripts }, [path]: 'export * from "./orders.ts";' });
    const { services, written } = await init();
    assert.deepEqual([services, written], [path, [".gitignore"]]);
  }
});

test("a .gitignore that is not UTF-8 keeps its bytes", async (t) => {
  const { init, read } = project(t, { ".gitignore": Buffer.from("# café\n", "latin1") });
  await init();
  assert.match(read(".gitignore", "latin1"), /^# café\nnode_modules/);
});

test("the sample follows the installed compiler, or a warning says what the compiler needs", async (t) => {
  for (const [version, options, extension, expected = /^$/] of [
    ["5.4.5", { module: "commonjs", skipLibCheck: true }, "ts"],
    ["5.6.3", { module: "commonjs" }, "ts", /skipLibCheck/],
    ["5.7.2", { module: "nodenext" }, "mts"],
    ["5.7.2", undefined, "ts", /new tsconfig/],
    ["5.8.2", { module: "nodenext" }, "ts"],
    ["10.0.0", { module: "nodenext" }, "ts"],
  ] as const) {
    const files = {
      "node_modules/typescript/package.json": { version },
      ...(options && { ...tsconfig(options), "src/main.ts": "" }),
    };
    const { services, warning = "" } = await project(t, files).init();
    assert.equal(services, `src/services.${extension}`, version);
    assert.match(warning, expected, version);
  }
});
