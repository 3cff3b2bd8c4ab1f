import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { cpSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { it, type TestContext } from "node:test";

import { needsLinks, needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { CommandHarness } from "../cli/testing/command-harness.ts";
import type { CommitStatusRecord } from "../database/commit-statuses.ts";
import { saveGitLink } from "../database/git-connections.ts";
import { findProject } from "../database/queries.ts";
import { SlipwayDbStepRecorder } from "../database/step-recorder.ts";
import { sourceWarnings } from "../model/deployment-source.ts";
import { readCommitState } from "../notifications/commit-status-state.ts";
import { openTestTreeStore } from "../testing/tree-store.ts";
import { AppSourceProvider } from "./app-source-provider.ts";
import { GitRepositories } from "./git-repositories.ts";
import { downloadLfsObjects } from "./lfs-download.ts";
import { RemoteCommits } from "./remote-commits.ts";
import {
  LFS_ATTRIBUTES,
  LfsGitServer,
  lfsPointer,
  submodules,
  type TreeFiles,
} from "./testing/lfs-git-server.ts";

const authorization = `Basic ${btoa("user:the-token")}`;
const SITE = { "index.html": "", ".gitattributes": LFS_ATTRIBUTES };

/** `host` has the connected repository, "shop". `other` is a public server. */
async function openFixture(t: TestContext, limits = {}) {
  const stack = new AsyncDisposableStack();
  t.after(() => stack.disposeAsync());
  const host = stack.use(await LfsGitServer.start(authorization));
  const other = stack.use(await LfsGitServer.start());
  const cli = stack.use(await CommandHarness.open());
  const { world } = cli.api;
  const { path } = new TemporaryDirectory();
  const directories = { workDirectory: join(path, "work"), dataDirectory: join(path, "data") };
  const hosts = { get: () => Promise.resolve({ remote: { url: `${host.url("shop")}.git`, authorization } }) };
  const commits = new RemoteCommits({ hosts, ...directories, environment: {}, limits });
  const store = await openTestTreeStore(join(path, "store"));
  const repositories = new GitRepositories(join(path, "git"));
  const sources = new AppSourceProvider({
    ...world.deps,
    ...directories,
    commits,
    store,
    repositories,
    recorder: new SlipwayDbStepRecorder(world.deps),
  });

  /** Looks for the deployment's source once. `tree` is null if the deployment must wait. */
  const find = async (id: string) => {
    const tree = await sources.find(id);
    const folder = join(path, randomUUID());
    if (tree !== null) await store.unpack(tree.digest, folder);
    const { source, steps } = await cli.api.client.deployment(id);
    const read = (file: string): string => readFileSync(join(folder, file), "utf8");
    return {
      id,
      tree,
      folder,
      read,
      warnings: sourceWarnings(source),
      note: steps.findLast(({ name }) => name === "upload")?.note ?? "",
    };
  };
  const deploy = async (
    files: TreeFiles,
    { allowed = [] as string[], folder = "", isPushed = false } = {},
  ) => {
    const commit = host.commit("shop", files);
    if (isPushed) cpSync(host.repository("shop").path, repositories.pathOf("shop"), { recursive: true });
    const location = {
      ...(!isPushed && { connection: "c" }),
      ...(folder !== "" && { commitFolder: folder }),
    };
    const { id } = await world.deployments.create({
      name: "shop",
      origin: "shop",
      trigger: "push",
      actor: "ada",
      source: { kind: "git", repository: "shop", branch: "main", commit, ...location },
    });
    await world.deps.database.change(async (change) => {
      const { id: projectId } = await findProject(change, "shop");
      const settings = { branch: "main", watch: [], allowedRepositories: allowed };
      await saveGitLink(change, { projectId, connection: "c", previews: "off", ...settings });
    });
    return find(id);
  };
  const goLive = async ({ id, tree }: Awaited<ReturnType<typeof find>>): Promise<void> => {
    assert.ok(tree);
    await world.deployments.sourceArrived(id, tree);
    await (await world.deployments.begin(id)).result();
  };
  return { host, other, cli, world, deploy, find, goLive };
}

it("downloads the files that nested attributes assign to Git LFS, and each object once", async (t) => {
  const { host, deploy } = await openFixture(t);
  const many = Array.from({ length: 120 }, (_, index) => [
    `a/${index}.jpg`,
    host.store("shop", `photo ${index}`),
  ]);
  const pointer = host.store("shop", "photo");
  const { read, warnings, folder } = await deploy({
    "index.html": "",
    "a/.gitattributes": `${LFS_ATTRIBUTES}crlf.jpg text eol=crlf\nexample.jpg -filter\n`,
    ...Object.fromEntries(many),
    "a/ü [1].jpg": pointer,
    "a/crlf.jpg": pointer,
    "a/program.jpg": { mode: "100755", content: pointer },
    "a/example.jpg": pointer,
    "a/plain.jpg": "committed directly",
    "outside.jpg": pointer,
  });
  assert.deepEqual(warnings, []);
  for (const file of ["a/ü [1].jpg", "a/crlf.jpg", "a/program.jpg"]) assert.equal(read(file), "photo");
  for (const index of many.keys()) assert.equal(read(`a/${index}.jpg`), `photo ${index}`);
  assert.deepEqual(["a/example.jpg", "outside.jpg", "a/plain.jpg"].map(read), [
    pointer,
    pointer,
    "committed directly",
  ]);
  assert.equal(host.requests.filter(({ path }) => /objects\/\w{64}/.test(path)).length, 121);
  if (!needsPosix("file modes")) assert.ok(statSync(join(folder, "a/program.jpg")).mode & 0o100);
});

it("fetches nested submodules with their Git LFS files, and sends the token only to its own server", async (t) => {
  const { host, other, deploy } = await openFixture(t);
  const icons = other.commit("icons", { ...SITE, "icon.jpg": other.store("icons", "icon") });
  const theme = other.commit("theme", submodules({ icons: ["../icons.git", icons] }));
  const shared = host.commit("shared", {
    ...SITE,
    "logo.jpg": host.store("shared", "logo"),
    ...submodules({ "lib/theme": [other.url("theme"), theme] }),
  });
  const { read, warnings, folder } = await deploy(
    { ...SITE, ...submodules({ "my shared": ["git@127.0.0.1:team/shared.git", shared] }) },
    { allowed: [host.url("shared"), other.url("theme"), other.url("icons")] },
  );
  assert.deepEqual(warnings, []);
  assert.deepEqual(["my shared/logo.jpg", "my shared/lib/theme/icons/icon.jpg"].map(read), ["logo", "icon"]);
  assert.deepEqual(readdirSync(join(folder, "my shared/lib")), ["theme"]);
  assert.ok(other.requests.every(({ headers }) => headers.authorization === undefined));
});

it("requests nothing from a repository that is not listed, and warns without its credentials", async (t) => {
  const { host, other, deploy } = await openFixture(t);
  const secret = host.commit("secret", { key: "" });
  const { read, warnings } = await deploy({
    ...SITE,
    ".lfsconfig": `[lfs]\nurl = ${other.url("media")}.git/info/lfs\n`,
    "own.jpg": host.store("shop", "own"),
    "foreign.jpg": other.store("media", "foreign"),
    ...submodules({
      a: ["../secret.git", secret],
      b: [other.url("secret").replace("//", "//ada:password@"), secret],
      c: [host.repository("secret").path.replaceAll("\\", "/"), secret],
    }),
  });
  assert.deepEqual(other.requests, []);
  assert.ok(host.requests.every(({ path }) => path.startsWith("/team/shop.git/")));
  assert.equal(read("own.jpg"), "own");
  assert.equal(warnings.length, 4);
  assert.ok(
    warnings[1]?.includes(`empty: b. ${other.url("secret")} is not an allowed repository`),
    warnings[1],
  );
  assert.match(warnings[2] ?? "", /empty: c\. \.gitmodules has no HTTP/);
  assert.ok(
    warnings[3]?.includes(`pointers: foreign.jpg. ${other.url("media")} is not an allowed`),
    warnings[3],
  );
});

it("uses the listed server that .lfsconfig names", async (t) => {
  const { other, deploy } = await openFixture(t);
  for (const suffix of [".git/info/lfs", ""]) {
    const url = other.url("media");
    const files = {
      ...SITE,
      ".lfsconfig": `[lfs]\nurl = ${url}${suffix}\n`,
      "a.jpg": other.store("media", "a"),
    };
    assert.equal((await deploy(files, { allowed: [url] })).read("a.jpg"), "a");
    assert.equal(other.requests.at(-2)?.path, `/team/media${suffix}/objects/batch`);
  }
});

it("a download from other storage gets the action's headers, but never the token", async (t) => {
  const { host, other, deploy } = await openFixture(t);
  const files = { ...SITE, "a.jpg": host.store("shop", "a") };
  other.intercept = (_, response) => Boolean(response.end("a"));
  host.action = ({ header }) => ({
    href: other.url("bucket"),
    header: { ...header, "X-Signature": "signed" },
  });
  assert.equal((await deploy(files)).read("a.jpg"), "a");
  host.action = ({ href, header }) => ({ href, header: { ...header, "X-Signature": "signed" } });
  host.intercept = (path, response) =>
    /objects\/\w{64}/.test(path) && Boolean(response.writeHead(302, { location: other.url("bucket") }).end());
  assert.equal((await deploy(files)).read("a.jpg"), "a");
  assert.deepEqual(
    other.requests.map(({ headers }) => [headers.authorization, headers["x-signature"]]),
    [
      [undefined, "signed"],
      [undefined, undefined],
    ],
  );
});

it("waits during an outage or while content is wrong, and then stores the complete source", async (t) => {
  const { host, deploy, find, goLive } = await openFixture(t);
  await goLive(await deploy({ ...SITE, "a.jpg": host.store("shop", "earlier") }));
  const shared = host.commit("shared", { "a.js": "shared" });
  const files = {
    ...SITE,
    "a.jpg": host.store("shop", "photo"),
    ...submodules({ shared: ["../shared", shared] }),
  };
  host.intercept = (path, response) =>
    path.includes("shared") &&
    Boolean(response.writeHead(503, { "content-type": "text/plain" }).end("the-token"));
  const { id, tree, note } = await deploy(files, { allowed: [host.url("shared")] });
  assert.equal(tree, null);
  assert.match(note, /The submodule shared could not be fetched.*\[redacted\]/s);
  const object = /objects\/\w{64}/;
  for (const [pattern, status, headers, body, message] of [
    [/batch/, 503, {}, "the-token", /status 503\. Check[^:]*slipwayignore\.$/],
    [/batch/, 403, {}, "", /status 403/],
    [object, 403, {}, "", /status 403/],
    [/batch/, 200, {}, "the-token", /invalid batch response\. To deploy/],
    [object, 200, {}, "PHOTO", /does not match the size and SHA-256/],
    [object, 200, {}, "photograph", /exceeds the expected 5 bytes/],
  ] as const) {
    host.intercept = (path, response) =>
      pattern.test(path) && Boolean(response.writeHead(status, headers).end(body));
    const attempt = await find(id);
    assert.equal(attempt.tree, null);
    assert.match(attempt.note, message);
  }
  let downloads = 0;
  host.intercept = (path, response) => {
    if (!object.test(path) || downloads++ > 0) return false;
    response.write("pho", () => response.destroy());
    return true;
  };
  const { read, warnings } = await find(id);
  assert.deepEqual([read("a.jpg"), read("shared/a.js"), warnings], ["photo", "shared", []]);
});

it("continues with intact pointers if the storage fails and no version has its files", async (t) => {
  const { host, other, deploy, goLive } = await openFixture(t);
  const shared = host.commit("shared", { "a.js": "" });
  const files = {
    ...SITE,
    "a.jpg": host.store("shop", "photo"),
    ...submodules({ shared: ["../shared", shared] }),
  };
  host.action = () => ({ href: other.url("bucket") });
  const failures: LfsGitServer["intercept"][] = [
    (_, response) => Boolean(response.destroy()),
    (_, response) => Boolean(response.end("PHOTO")),
    (_, response) => Boolean(response.writeHead(503).end()),
  ];
  for (const intercept of failures) {
    other.intercept = intercept;
    const result = await deploy(files, { allowed: [host.url("shared")] });
    assert.match(result.warnings.join(), /pointers: a\.jpg\. A Git LFS download failed/);
    assert.equal(result.read("a.jpg"), files["a.jpg"]);
    assert.deepEqual(
      readdirSync(result.folder).filter((name) => !name.startsWith(".")),
      ["a.jpg", "index.html", "shared"],
    );
    await goLive(result);
  }
});

it("waits for the files that a redeployed version or a version from a directory has", async (t) => {
  for (const kind of ["redeployed", "directory"]) {
    const { host, world, deploy, goLive } = await openFixture(t);
    const files = { ...SITE, "a.jpg": host.store("shop", "photo") };
    const first = await deploy(kind === "redeployed" ? files : SITE);
    await goLive(first);
    const { id } = await (kind === "redeployed"
      ? world.deployments.redeploy(first.id, "ada")
      : world.deployments.create({
          name: "shop",
          origin: "shop",
          trigger: "cli",
          actor: "ada",
          source: { kind: "directory", directory: first.folder },
        }));
    await goLive({ ...first, id });
    host.intercept = (path, response) => path.includes("lfs") && Boolean(response.writeHead(509).end());
    assert.equal((await deploy(files)).tree, null, kind);
  }
});

it("a stalled download and the overall timeout are failures, but a shutdown is not", async (t) => {
  const { host, deploy } = await openFixture(t, { externalMs: 100 });
  host.intercept = (path) => path.includes("lfs");
  const { warnings } = await deploy({ ...SITE, "a.jpg": lfsPointer("a") });
  assert.match(warnings.join(), /a\.jpg\. Fetching Git LFS files timed out/);
  const server = { url: `${host.url("shop")}.git/info/lfs` };
  const objects = [{ oid: "0", size: 1, destination: "" }];
  const options = { environment: {}, stallSeconds: 0.05, signal: t.signal };
  assert.match((await downloadLfsObjects(server, objects, options)).failure ?? "", /no data for/);
  const signal = AbortSignal.abort(new Error("shutdown"));
  await assert.rejects(downloadLfsObjects(server, objects, { ...options, signal }), /shutdown/);
});

it("warns about what a server rejects permanently, and downloads nothing above the size limit", async (t) => {
  const { host, deploy } = await openFixture(t);
  const unpushed = "1".repeat(40);
  host.commit("shared", { a: "" });
  const { warnings } = await deploy(
    {
      ...SITE,
      "lost.jpg": lfsPointer("lost"),
      "extended.jpg": lfsPointer("x").replace("oid", `ext-0-zip sha256:${"0".repeat(64)}\noid`),
      ...submodules({ deleted: ["../deleted", unpushed], shared: ["../shared", unpushed] }),
    },
    { allowed: [host.url("shared"), host.url("deleted")] },
  );
  assert.match(
    warnings.join("\n"),
    /deleted\. .*status 404.*\n.*shared\. .*not provide commit 1{40}.*\n.*extended\.jpg.*extensions.*\n.*lost\.jpg.*error 404/,
  );
  host.intercept = (path, response) => path.includes("lfs") && Boolean(response.writeHead(404).end());
  assert.match((await deploy({ ...SITE, "a.jpg": lfsPointer("a") })).note, /Warning: .*a\.jpg.*status 404/);
  host.requests.length = 0;
  const large = lfsPointer("large", 2 ** 30 + 1);
  assert.match((await deploy({ ...SITE, "a.jpg": large, "b.jpg": large })).note, /Warning: .*size limits/);
  assert.ok(host.requests.every(({ path }) => !path.includes("lfs")));
});

it("files that are omitted for their size leave room for the others", async (t) => {
  const { host, deploy } = await openFixture(t);
  const videos = host.commit("videos", { ...SITE, "large.jpg": lfsPointer("large", 2 ** 31) });
  const icons = host.commit("icons", { ...SITE, "icon.jpg": host.store("icons", "icon") });
  const { read, warnings } = await deploy(
    { ...SITE, ...submodules({ a: ["../videos", videos], b: ["../icons", icons] }) },
    { allowed: [host.url("videos"), host.url("icons")] },
  );
  assert.equal(read("b/icon.jpg"), "icon");
  assert.match(warnings.join(), /pointers: a\/large\.jpg\. They exceed the size limits/);
});

it("ignores the files outside a project's build context, and those in .slipwayignore", async (t) => {
  const { host, deploy } = await openFixture(t);
  const app = host.commit("app", { "index.html": "app" });
  const files = {
    ".gitattributes": LFS_ATTRIBUTES,
    "blog/lost.jpg": lfsPointer("lost"),
    "shop/index.html": "",
    "shop/.slipwayignore": "raw/\n",
    "shop/raw/lost.jpg": lfsPointer("lost"),
    "shop/a.jpg": host.store("shop", "a"),
    ...submodules({ "blog/theme": ["../theme", app], "shop/raw/theme": ["../theme", app] }),
  };
  const { read, warnings } = await deploy(files, { folder: "shop" });
  assert.deepEqual([read("a.jpg"), warnings], ["a", []]);
  const pushed = await deploy(files, { folder: "shop", isPushed: true });
  assert.match(
    pushed.note,
    /kB\. Warning: [^\n]*pointers: shop\/a\.jpg\. A git push does not include them[^\n]*$/,
  );
  const onlySubmodule = await deploy(submodules({ public: ["../app", app] }), { allowed: [host.url("app")] });
  assert.equal(onlySubmodule.read("public/index.html"), "app");
});

it("writes nothing outside the checkout", { skip: needsLinks() }, async (t) => {
  const { host, deploy } = await openFixture(t);
  const outside = new TemporaryDirectory().path;
  const shared = host.commit("shared", { "a.js": "" });
  const sections = [outside, "../../outside", "link/x"].map(
    (path) => `[submodule "${path}"]\npath = ${path}\nurl = ../shared\n`,
  );
  const { folder, warnings } = await deploy(
    {
      ...SITE,
      ".slipwayignore": "link\n",
      ".gitmodules": sections.join(""),
      link: { mode: "120000", content: outside },
      undeclared: { mode: "160000", content: shared },
    },
    { allowed: [host.url("shared")] },
  );
  assert.deepEqual(readdirSync(outside), []);
  assert.ok(!existsSync(join(folder, "undeclared/a.js")));
  assert.ok(host.requests.every(({ path }) => !path.includes("shared")));
  assert.match(warnings.join(), /empty: undeclared\./);
});

it("status and the commit status warn, also after a redeployment", async (t) => {
  const { cli, world, deploy, goLive } = await openFixture(t);
  const first = await deploy({ ...SITE, "a.jpg": lfsPointer("a") });
  await goLive(first);
  const { id } = first;
  const again = await world.deployments.redeploy(id, "ada");
  assert.match(String(again.warnings), /pointers: a\.jpg/);
  await (await world.deployments.begin(again.id)).result();
  for (const deployment of [id, again.id]) {
    const record = { outcome: { deployment } } as CommitStatusRecord;
    const { state, description } = await readCommitState(world.deps.database.read, record);
    assert.equal(
      `${state}: ${description}`,
      "success: Deployed. Warning: Submodules or Git LFS files are missing.",
    );
  }
  assert.match((await cli.run("status", "shop")).output, /warning +These Git LFS files.*a\.jpg/);
  assert.match((await cli.run("status")).output, /shop \(production\): These Git LFS files.*a\.jpg/);
});
