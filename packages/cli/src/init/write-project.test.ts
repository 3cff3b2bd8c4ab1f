import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { runHere } from "../testing/run-here.ts";

function project(t, files = {}) {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-init-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) writeFileSync(join(directory, path), text);
  const init = async () => {
    const { code, stdout, stderr } = await runHere(["init", "--no-install", "--json"], { directory });
    return code === 0 ? JSON.parse(stdout) : { code, ...JSON.parse(stderr) };
  };
  return { init, read: (path) => readFileSync(join(directory, path), "utf8") };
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
  assert.deepEqual(manifest.scripts, { dev: "holdfast dev src/services.ts", test: "node --test" });
  const again = await init();
  assert.deepEqual(again.written, []);
  assert.deepEqual(again.commands, { dev: "npm run dev", test: "npm test" });
});

test("scripts of other tools are kept, and `init` does not suggest running them", async (t) => {
  const scripts = { dev: "nodemon index.js", test: "jest" };
  const { init } = project(t, { "package.json": JSON.stringify({ type: "module", scripts }) });
  const commands = {
    dev: "npx holdfast dev src/services.ts",
    test: 'npx -c "node --test src/services.test.ts"',
  };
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
  assert.deepEqual(commands, { dev: "npx holdfast dev src/services.mts", test: "npm test" });
  const written = read("package.json");
  assert.match(written, /^\uFEFF\{\r\n\t"name": "shop",\r\n/);
  assert.deepEqual(JSON.parse(written.slice(1)), {
    name: "shop",
    scripts: { dev: "vite", test: "node --test" },
  });
  assert.equal(read(".gitignore"), "/node_modules\r\ndist\n.holdfast/\nholdfast-data/\n");
  assert.match(read("src/services.test.mts"), /from "\.\/services\.mts"/);
});

test("an invalid package.json is reported, and nothing is written", async (t) => {
  const { init, read } = project(t, { "package.json": "{ name: 'shop' }" });
  const { code, error, message } = await init();
  assert.deepEqual([code, error], [1, "manifest-unreadable"]);
  assert.match(message, /package\.json cannot be read: /);
  assert.throws(() => read("src/services.ts"));
});
