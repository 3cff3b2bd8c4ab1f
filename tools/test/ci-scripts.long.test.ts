import assert from "node:assert/strict";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { isRunning, needsLinux, until } from "@holdfast/testkit";

import { SmallRepository, testFile } from "./testing/small-repository.ts";

const skip = needsLinux("the CI scripts");
const UNLESS_REPAIRED = 'if (!fs.existsSync(HOME + "/repaired"))';

describe(".ci/run", { skip }, () => {
  it("continues an interrupted full run of its commit, while other commits land", async (t) => {
    const repository = new SmallRepository(t, {
      "a.build.test.ts": testFile("a"),
      "b.build.test.ts": testFile("b", `${UNLESS_REPAIRED} throw new Error("disk full");`),
      "c.build.test.ts": testFile(
        "c",
        `${UNLESS_REPAIRED} { fs.writeFileSync(HOME + "/pid-" + process.pid, ""); await new Promise(() => setInterval(() => {}, 1000)); }`,
      ),
      "d.build.test.ts": testFile("d"),
    });
    await using first = repository.start(".ci/run", "all");
    const [, commit] = await first.says(/run: \.ci\/run all (\w+)\n/);
    await first.says(/FAILED build: b\.build\.test\.ts: b\nError: disk full/);
    const pidFile = await until(() => globSync("pid-*", { cwd: repository.home })[0]);
    assert.match((await repository.start(".ci/run", "all").ended).stdout, /is in progress/);
    first.signal("SIGTERM");
    assert.equal((await first.ended).code, 143);
    await until(() => !isRunning(Number(pidFile.slice("pid-".length))));

    repository.commit({ "d.build.test.ts": testFile("new d", 'throw new Error("regression");') });
    writeFileSync(join(repository.home, "repaired"), "");
    const resumed = await repository.start(".ci/run", "all", commit).ended;
    assert.equal(resumed.code, 1, "a failure that does not repeat still counts");
    assert.match(resumed.stdout, /b\.build\.test\.ts: b \(logs in [^]*\n3 passed, 1 failed, 0 skipped\n$/);
    const [, record] = /^FLAKY.*delete its line from (.+), and/m.exec(resumed.stdout);
    writeFileSync(record, readFileSync(record, "utf8").replace(/^failed .*\n/m, ""));
    const accepted = await repository.start(".ci/run", "all", commit).ended;
    assert.equal(accepted.code, 0, accepted.stdout);
    assert.match(accepted.stdout, /4 files, 4 passed earlier[^]*passed every test/);
    assert.deepEqual(repository.started, ["a", "b", "c", "b", "c", "d"]);

    const newer = await repository.start(".ci/run", "all").ended;
    assert.equal(newer.code, 1);
    assert.match(newer.stdout, /\n0 passed, 1 failed, 0 skipped\n$/);
    assert.deepEqual(repository.started.slice(6), ["new d"]);
    assert.equal(repository.git("status", "--porcelain", "--ignored"), "");
  });

  it("runs one part, repeats only what a commit affects, and continues on another machine", async (t) => {
    const files = {
      "packages/storage/a.build.test.ts": testFile("a"),
      "packages/storage/b.build.test.ts": testFile("b", 'fs.readFileSync("docs/b.md");'),
      "tools/platforms/c.build.test.ts": testFile("c"),
      "tools/test/durations.json": JSON.stringify({ "packages/storage/b.build.test.ts": 500 }),
      "docs/b.md": "Read by b.",
    };
    const [first, second] = [new SmallRepository(t, files), new SmallRepository(t, files)];
    assert.deepEqual((await first.run("part", "core")).started, ["b", "a"]);
    assert.match((await first.run("part", "cor")).stderr, /Unknown part "cor"/);
    writeFileSync(join(second.home, "results.txt"), (await first.run("export")).stdout);

    assert.match((await second.run("import", "docs/b.md")).stderr, /contains no results/);
    const { stdout } = await second.run("import", "../results.txt");
    assert.match(
      stdout,
      /^core +2 of 2 files passed$[^]*^release +0 of 1 files passed, about 1 min left \(not measured: 1\)$/m,
    );
    assert.match(stdout, /They add 2 passed files/);
    const repeatedAfter = async (change) => {
      second.commit(change);
      const { code, stdout: output, started } = await second.run("all");
      assert.equal(code, 0, output);
      return started;
    };
    assert.deepEqual(await repeatedAfter({ "docs/other.md": "New." }), ["c"]);
    assert.deepEqual(await repeatedAfter({ "docs/b.md": "Changed." }), ["b"]);
    assert.deepEqual(await repeatedAfter({ "packages/storage/log.ts": "" }), ["b", "a", "c"]);

    await second.run("durations");
    const durations = JSON.parse(readFileSync(join(second.path, "tools/test/durations.json"), "utf8"));
    assert.deepEqual(Object.keys(durations), Object.keys(files).slice(0, 3));
    assert.deepEqual(await repeatedAfter({}), []);
  });

  it("fails on a skip that the test command alone accepts", async (t) => {
    const repository = new SmallRepository(t, {
      "packages/storage/a.build.test.ts": testFile("a"),
      "packages/storage/b.build.test.ts": testFile("b", 't.skip("needs a tape drive");'),
    });
    const lenient = await repository.start("npm", "run", "test:long").ended;
    assert.equal(lenient.code, 0);
    assert.match(lenient.stdout, /^SKIPPED: b: needs a tape drive$/m);
    for (const selection of ["storage", "all"]) {
      const { code, stdout } = await repository.start(".ci/run", selection).ended;
      assert.equal(code, 1);
      assert.match(stdout, /The test was skipped: needs a tape drive/);
    }
  });

  it("prints the notes of a passing test, but not its other diagnostics", async (t) => {
    const body = 't.diagnostic("NOTE: a plan is outdated"); t.diagnostic("12 kills");';
    const repository = new SmallRepository(t, { "packages/storage/a.build.test.ts": testFile("a", body) });
    const { code, stdout } = await repository.start("npm", "run", "test:long").ended;
    assert.equal(code, 0);
    assert.match(stdout, /^NOTE: a plan is outdated$/m);
    assert.doesNotMatch(stdout, /12 kills/);
  });

  it("fails if a test ends its process before the remaining tests have run", async (t) => {
    const exit = `test("exits", async () => {
      const report = process.execArgv.at(-1).split("=")[1];
      while (!fs.existsSync(report) || fs.statSync(report).size === 0) await new Promise(setImmediate);
      process.exit(0);
    });`;
    const repository = new SmallRepository(t, { "packages/storage/a.build.test.ts": testFile("a") + exit });
    const { stdout } = await repository.start(".ci/run", "storage").ended;
    assert.match(stdout, /exited with code 0 before its tests had finished[^]*\n1 passed, 1 failed/);
  });

  it("keeps the logs of a failed file, and of no other", async (t) => {
    const body = `const { runProgram, temporaryDirectory } = await import("@holdfast/testkit");
      const directory = temporaryDirectory(t);
      fs.mkdirSync(directory + "/data");
      fs.writeFileSync(directory + "/data/server.log", "from a file");
      fs.writeFileSync(directory + "/data/table", "rows");
      await runProgram("sh", ["-c", "echo from a $0 >&2", "child"]);`;
    const repository = new SmallRepository(t, {
      "packages/storage/a.build.test.ts": testFile("a", body),
      "packages/storage/b.build.test.ts": testFile("b", `${body} throw new Error("wrong total");`),
    });
    const { stdout } = await repository.start(".ci/run", "storage").ended;
    const [, logs] = /^FAILED .*b\.build\.test\.ts, logs in (.+)$/m.exec(stdout);
    const read = (pattern) => globSync(join(logs, pattern)).map((path) => readFileSync(path, "utf8"));
    assert.deepEqual(read("*/data/*"), ["from a file"]);
    assert.match(read("sh-*.log").join(), /^from a child$[^]*exited with code 0/m);
    assert.match(read("failures.txt").join(), /wrong total/);
    assert.deepEqual(globSync(join(repository.home, "holdfast-test-*")), [logs]);
  });

  it("retries an installation, and then names the missing program and runs no test", async (t) => {
    const repository = new SmallRepository(t, {
      "packages/storage/a.build.test.ts": testFile("a"),
      "tools/test/required-programs.ts": 'export const requiredPrograms = () => ["mysql"];',
    });
    const attempts = () => readFileSync(join(repository.home, "attempts"), "utf8").length;
    repository.fakeProgram("sleep", "");
    // Each attempt leaves a partial directory, and the fifth succeeds.
    repository.fakeProgram("micromamba", 'mkdir -p "$4"; printf x >> ~/attempts; grep -q xxxxx ~/attempts');
    const { code, stdout } = await repository.start(".ci/run", "storage").ended;
    assert.match(stdout, /^Missing programs: mysql\./m);
    assert.deepEqual([code, attempts(), repository.started], [1, 3, []]);

    assert.equal((await repository.start(".ci/run", "storage").ended).code, 0);
    assert.equal((await repository.start(".ci/install", "mysql").ended).code, 0);
    assert.deepEqual([attempts(), repository.started], [5, ["a"]]);
  });
});
