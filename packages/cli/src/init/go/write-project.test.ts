import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { runInProcess } from "../../testing/run-in-process.ts";
import { parseGoMod } from "./go-mod.ts";
import { loadGoSources } from "./go-sources.ts";
import { readGoWorkspace } from "./go-workspace.ts";
import { withModulePath } from "./module-path.ts";
import { writeGoProject } from "./write-project.ts";

const COPY = "third_party/holdfast";
const GO_MOD = "module holdfast\n\ngo 1.27\n";
const OLD = { "go.mod": GO_MOD, "a.go": "old\n", "internal/removed.go": "removed\n" };
const NEW = { "go.mod": GO_MOD, "a.go": "new\n", "added.go": "added\n" };
const PUBLISHED = { path: "example.com/Team/holdfast", version: "v0.6.0" };
const WORKSPACE = {
  "go.work": 'go 1.27\r\nuse (\r\n\t./api/ // first\r\n\t"./my worker"\r\n)\r\n',
  "api/go.mod": "module api\ngo 1.27\n",
  "my worker/go.mod": "module worker\ngo 1.27\n",
};

function project(t, files = {}) {
  const directory = temporaryDirectory(t);
  const write = (path, text) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  };
  for (const [path, text] of Object.entries(files)) write(path, text);
  const read = (path) =>
    existsSync(join(directory, path)) ? readFileSync(join(directory, path), "utf8") : undefined;
  const init = (module = OLD, options = {}) =>
    writeGoProject({
      directory,
      sources: { module, sample: { "main.go": "sample\n" } },
      executable: "/bin/holdfast",
      force: false,
      ...options,
    });
  const snapshot = () =>
    readdirSync(directory, { recursive: true, withFileTypes: true }).map((entry) =>
      entry.isFile() ? [entry.name, readFileSync(join(entry.parentPath, entry.name), "utf8")] : entry.name,
    );
  const initMember = (name, module = OLD, options = {}) => {
    const member = join(directory, name);
    return init(module, { directory: member, workspace: readGoWorkspace(member), ...options });
  };
  return { directory, write, read, init, initMember, snapshot };
}

test("a new Go project gets the sample and the module, and a second run changes nothing", (t) => {
  const { init, read, snapshot } = project(t);
  assert.deepEqual(init().written, ["main.go", "README.md", ".gitignore", "go.mod"]);
  assert.match(
    read("go.mod"),
    /^module example\.com\/[a-z\d-]+\n\ngo 1\.27\n\nrequire holdfast v0\.0\.0\n\nreplace holdfast => \.\/third_party\/holdfast\n$/,
  );
  assert.equal(read(`${COPY}/a.go`), "old\n");
  assert.equal(read(".holdfast/executable"), "/bin/holdfast\n");
  const before = snapshot();
  const again = init();
  assert.deepEqual([again.written, again.module.status], [[], "current"]);
  assert.deepEqual(snapshot(), before);
});

test("an existing Go project keeps its files", (t) => {
  const goMod = "module example.com/shop\r\n\r\ngo 1.21 // replace holdfast => ./elsewhere";
  const files = { "main.go": "mine", "README.md": "mine", "cmd/workflows/main.go": "mine" };
  const { init, read } = project(t, { ...files, "go.mod": goMod, ".gitignore": "bin" });
  const { sample, setup } = init();
  assert.deepEqual([sample, setup], ["./cmd/workflows2", ["go mod edit -go=1.27"]]);
  for (const path of Object.keys(files)) assert.equal(read(path), "mine");
  assert.equal(
    read("go.mod"),
    `${goMod}\r\n\r\nrequire holdfast v0.0.0\r\n\r\nreplace holdfast => ./${COPY}\r\n`,
  );
  assert.equal(read(".gitignore"), "bin\n.holdfast/\n");
});

test("an upgrade updates the copy, keeps added files, and does not restore a deleted sample", (t) => {
  const { directory, init, read, write } = project(t);
  init();
  rmSync(join(directory, "main.go"));
  write(`${COPY}/mine.go`, "mine");
  write(`${COPY}/a.go`, "old\r\n");
  assert.deepEqual(init(NEW).module, { path: `./${COPY}`, status: "updated", discarded: [] });
  assert.deepEqual(
    ["a.go", "added.go", "internal/removed.go", "mine.go"].map((path) => read(`${COPY}/${path}`)),
    ["new\n", "added\n", undefined, "mine"],
  );
  assert.equal(read("main.go"), undefined);
});

for (const path of ["a.go", "internal/removed.go", "added.go"])
  test(`an upgrade discards a local edit of ${path} only with --force`, (t) => {
    const { init, read, write, snapshot } = project(t);
    init();
    write(`${COPY}/${path}`, "mine");
    const before = snapshot();
    assert.throws(() => init(NEW), { code: "go-module-edited" });
    assert.deepEqual(snapshot(), before);
    assert.deepEqual(init(NEW, { force: true }).module.discarded, [path]);
    assert.equal(read(`${COPY}/${path}`), NEW[path]);
  });

test("a second run completes an interrupted creation or upgrade", (t) => {
  const { init, read, write } = project(t, {
    [`${COPY}/a.go`]: "old\n",
    [`${COPY}/go.mod.holdfast-tmp`]: "mod",
    "main.go": "sample\n",
  });
  assert.equal(init().sample, ".");
  write(`${COPY}/a.go`, "new\n");
  assert.equal(init(NEW).module.status, "updated");
  assert.equal(read(`${COPY}/added.go`), "added\n");
});

test("a copy that the user has moved is updated in its new directory", (t) => {
  const goMod =
    'module a\nrequire (\n\t"holdfast" v0.0.0\n)\nreplace (\n\tholdfast v0.0.0=>"./my libs/hf" // moved\n)\n';
  const { init, read } = project(t, { "go.mod": goMod });
  init();
  assert.deepEqual(
    [read("go.mod"), read("my libs/hf/a.go"), read(`${COPY}/a.go`)],
    [goMod, "old\n", undefined],
  );
});

for (const [name, files, path = ""] of [
  ["a directory that init did not write", { [`${COPY}/a.go`]: "mine" }],
  [
    "a replacement that is not a directory",
    { "go.mod": "module a\nreplace holdfast => example.com/fork v1.0.0\n" },
  ],
  ["a module named holdfast", { "go.mod": GO_MOD }],
  ["a directory inside another module", { "go.mod": "module a\n" }, "internal/jobs"],
] as const)
  test(`${name} is rejected even with --force`, (t) => {
    const { directory, init, snapshot } = project(t, files);
    const before = snapshot();
    assert.throws(() => init(OLD, { force: true, directory: join(directory, path) }), {
      code: "go-module-conflict",
    });
    assert.deepEqual(snapshot(), before);
  });

test("the modules of a workspace share one copy, which either module upgrades", (t) => {
  const { initMember, read } = project(t, WORKSPACE);
  initMember("my worker");
  assert.deepEqual(initMember("api", OLD, { published: PUBLISHED }).setup, []);
  assert.match(read("api/go.mod"), /^replace holdfast => "\.\.\/my worker\/third_party\/holdfast"$/m);
  initMember("api", NEW);
  assert.deepEqual([read(`my worker/${COPY}/a.go`), read(`api/${COPY}/a.go`)], ["new\n", undefined]);
  assert.deepEqual(initMember("new", NEW).setup, ["go work use ."]);
});

test("a module in another repository gets its own copy, and the command that selects it in go.work", (t) => {
  const { initMember, read, write } = project(t, { ...WORKSPACE, "api/.git": "", "vendor/modules.txt": "" });
  initMember("my worker");
  assert.deepEqual(initMember("api").setup, [
    `go work edit -replace holdfast=./api/${COPY}`,
    "go work vendor",
  ]);
  write("go.work", `${read("go.work")}replace holdfast => ./api/${COPY}\n`);
  assert.equal(initMember("api").warning, undefined);
  assert.match(initMember("my worker", NEW).warning, /go\.work selects .*api.* not updated/);
});

test("GOWORK disables or selects the workspace", (t) => {
  const { directory } = project(t, { ...WORKSPACE, "other.work": "use ./other\n" });
  assert.equal(readGoWorkspace(directory, "off"), undefined);
  assert.deepEqual(readGoWorkspace(directory, join(directory, "other.work")).modules, [
    join(directory, "other"),
  ]);
});

test("a published module becomes an ordinary dependency", (t) => {
  const { init, read, snapshot } = project(t);
  const sources = { module: OLD, sample: { "main.go": 'import hf "holdfast"\n' } };
  assert.deepEqual(init(OLD, { sources, published: PUBLISHED }).setup, [`go get ${PUBLISHED.path}@v0.6.0`]);
  assert.match(read("go.mod"), /\ngo 1\.27\n\nrequire example\.com\/Team\/holdfast v0\.6\.0\n$/);
  assert.deepEqual([read("main.go"), read(`${COPY}/a.go`)], [`import hf "${PUBLISHED.path}"\n`, undefined]);
  const before = snapshot();
  const upgrade = init(NEW, { published: { ...PUBLISHED, version: "v0.7.0" } });
  assert.deepEqual(upgrade.setup, [`go get ${PUBLISHED.path}@v0.7.0`]);
  assert.deepEqual(snapshot(), before);
});

test("a release with a published module upgrades an existing copy", (t) => {
  const { init, read } = project(t);
  init();
  assert.deepEqual(init(NEW, { published: PUBLISHED }).written, []);
  assert.equal(read(`${COPY}/a.go`), "new\n");
});

test("only imports get the published path", () => {
  const source = (path) =>
    `import (\n\thf "${path}" // (SDK)\n\t"${path}/hftest"\n\t"holdfaster"\n)\n\nconst token = "holdfast/1"\n`;
  assert.equal(withModulePath(source("holdfast"), PUBLISHED.path), source(PUBLISHED.path));
});

test("the module that users receive has a license, and no tests, nested modules or dependencies", () => {
  const { module, sample } = loadGoSources();
  assert.equal(parseGoMod(module["go.mod"]).module, "holdfast");
  assert.doesNotMatch(module["go.mod"], /\brequire\b/);
  assert.match(module["LICENSE"], /MIT/);
  assert.deepEqual(
    Object.keys(module).filter((path) => /_test\.go$|^integration\/|testdata/.test(path)),
    [],
  );
  assert.deepEqual(Object.keys(sample), ["deploy.go", "deploy_test.go", "main.go"]);
});

test("init --go works without the go command, and says what to install", async (t) => {
  const { directory, read } = project(t);
  const { code, stdout } = await runInProcess(["init", "--go", "shop"], {
    directory,
    variables: { PATH: directory },
  });
  assert.equal(code, 0);
  assert.match(stdout, /Install Go 1\.\d+ or later[^]*cd shop\n +go test \.\/\.\.\.[^]*holdfast dev \./);
  assert.equal(read("shop/package.json"), undefined);
  assert.equal((await runInProcess(["init", "--force"], { directory })).code, 2);
});
