import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";

import { needsPosix, TemporaryDirectory } from "@holdfast/testkit";

import { snapshotPersistentFiles } from "../../platform/backup/application-files.ts";
import { PersistentFiles } from "../files/persistent-files.ts";
import { VolumeLayout } from "./volume-layout.ts";
import { mountVolumes } from "./volume-mounts.ts";
import { hiddenImageFilesWarnings } from "./volume-seeds.ts";

function write(root, files) {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
}

function open(stored = {}, withoutBackup = (move) => move()) {
  const files = new TemporaryDirectory().path;
  write(files, { "data/.keep": "", ...stored });
  const account = { uid: process.getuid(), gid: process.getgid() };
  return {
    files,
    warnings: async (...declared) => (await new VolumeLayout(files, declared).warnings()).join("\n"),
    /** Starts a new version. Resolves with the directories of its volumes, by path. */
    async mount(declared, copy = async () => {}, image = {}) {
      const version = new TemporaryDirectory().path;
      const mounts = await mountVolumes({
        data: join(files, "data"),
        version,
        declared,
        account,
        contents: { copy, digestsOf: async () => new Map(Object.entries(image)) },
        vacate: async () => {},
        withoutBackup,
      });
      return Object.fromEntries(mounts.map(({ Target, Source }) => [Target, Source]));
    },
  };
}

describe("volumes", { skip: needsPosix("file owners and modes") }, () => {
  it("contain nothing from an interrupted copy of the image's files", async () => {
    const { mount } = open();
    const interrupted = async (_, target) => {
      write(target, { half: "" });
      throw new Error("the disk is full");
    };
    await assert.rejects(mount(["/db"], interrupted), /the disk is full/);
    const folders = await mount(["/db"], async (_, target) => write(target, { whole: "" }));
    assert.deepEqual(readdirSync(folders["/db"]), ["whole"]);
  });

  it("get the rest of their initial files after a crash during the move", async () => {
    const { mount } = open({ "volumes/%2Fdb/first": "", "incoming/%2Fdb/second": "" });
    assert.deepEqual(readdirSync((await mount(["/db"]))["/db"]), ["first", "second"]);
  });

  it("move files only while no backup is running, and a backup between moves includes those files", async () => {
    const backups = [];
    const { files, mount } = open({ "volumes/%2Fshop/data/orders": "7" }, async (move) => {
      await backUp();
      await move();
    });
    async function backUp() {
      const root = new TemporaryDirectory().path;
      mkdirSync(join(root, "files"));
      cpSync(files, join(root, "files/shop"), { recursive: true });
      write(root, { "files/shop/incoming/%2Fother.part/orders": "" });
      const requested = {
        dataDirectory: root,
        environment: "shop",
        live: null,
        scratch: root,
        checkAbort() {},
      };
      const entries = await Array.fromAsync((await snapshotPersistentFiles(requested)).entries());
      backups.push(entries.map(({ path }) => String(path)).filter((path) => path.endsWith("/orders")));
    }
    await mount(["/shop/data"]);
    assert.deepEqual(backups, [
      ["files/shop/volumes/%2Fshop/data/orders"],
      ["files/shop/incoming/%2Fshop%2Fdata/orders"],
    ]);
  });

  it("count as the environment's files while they are still in incoming/", async () => {
    const parent = new TemporaryDirectory().path;
    write(parent, { "shop/incoming/%2Fdb/orders": "7" });
    assert.equal(await new PersistentFiles(parent, "shop").hasAny(), true);
  });

  it("take their files from a parent volume, and keep them for a rollback", async () => {
    const { mount, warnings } = open({ "volumes/%2Fshop/data/orders": "7", "volumes/%2Fshop/notes": "" });
    assert.equal(await warnings("/shop", "/shop/data"), "");
    assert.match(await warnings("/shop/data"), /in the volume \/shop\. They remain in .+%2Fshop /);
    for (const declared of [["/shop/data"], ["/shop"]])
      assert.equal(readFileSync(join((await mount(declared))["/shop/data"], "orders"), "utf8"), "7");
  });

  it("keep their files for the live version after a crash during the move to a child volume", async () => {
    const { files, mount } = open({ "volumes/%2Fshop/notes": "", "incoming/%2Fshop%2Fdata/orders": "7" });
    mkdirSync(join(files, "volumes/%2Fshop%2Fdata"));
    assert.equal(readFileSync(join((await mount(["/shop"]))["/shop/data"], "orders"), "utf8"), "7");
  });

  it("are not hidden by the image's files in a new parent volume", async () => {
    const { mount, warnings } = open({ "volumes/%2Fshop%2Fdata/orders": "7" });
    await mount(["/shop"], async (_, target) => write(target, { "data/orders": "0", notes: "" }));
    assert.equal(readFileSync(join((await mount(["/shop"]))["/shop/data"], "orders"), "utf8"), "7");
    assert.equal(await warnings("/shop"), "");
  });

  it("warn about the hidden files when a parent and a child both have some", async () => {
    const { mount, warnings } = open({
      "volumes/%2Fshop/data/orders": "new",
      "volumes/%2Fshop%2Fdata/orders": "old",
    });
    assert.equal((await mount(["/shop"]))["/shop/data"], undefined);
    assert.match(await warnings("/shop"), /remain in .+%2Fshop%2Fdata /);
    assert.match(await warnings("/shop", "/shop/data"), /remain in .+%2Fshop\/data /);
  });

  it("warn about exactly the files that the image has changed, even after VOLUME has moved", async () => {
    const { files, mount } = open();
    const first = { "/shop/main.js": "1", "/shop/data/orders": "0" };
    const changes = async (declared, image) => {
      const contents = { digestsOf: async () => new Map(Object.entries(image)) };
      const warnings = await hiddenImageFilesWarnings(new VolumeLayout(files, declared), contents);
      return warnings.map((warning) => warning.match(/(?<=")\/[^"]+/g).join());
    };
    assert.deepEqual(await changes(["/shop"], first), []);
    await mount(["/shop"], async (_, target) => write(target, { "main.js": "1", "data/orders": "0" }), first);
    const second = { ...first, "/shop/main.js": "2" };
    assert.deepEqual(await changes(["/shop"], first), []);
    assert.deepEqual(await changes(["/shop"], second), ["/shop/main.js"]);
    assert.deepEqual(await changes(["/shop"], {}), ["/shop/main.js,/shop/data/orders"]);
    assert.deepEqual(await changes(["/shop/data"], second), []);
    await mount(["/shop/data"]);
    assert.deepEqual(await changes(["/shop/data"], second), []);
    assert.deepEqual(await changes(["/shop"], { ...first, "/shop/data/orders": "1" }), ["/shop/data/orders"]);
  });

  it("are still checked when the image's files for another volume cannot be read", async () => {
    const { files } = open({ "volumes/%2Flong/file": "", "volumes/%2Fb/file": "" });
    const digestsOf = async (path) =>
      path === "/b" ? new Map([["/b/new", "1"]]) : Promise.reject(new Error("timeout"));
    const warnings = await hiddenImageFilesWarnings(new VolumeLayout(files, ["/long", "/b"]), { digestsOf });
    assert.match(warnings.join(), /could not check whether the volume \/long .*timeout.*"\/b\/new"/);
  });

  it("with files count as removed only if the next image mounts no part of them", async () => {
    const { files } = open({ "volumes/%2Fshop%2Fdb/orders": "7", "volumes/%2Fold/orders": "1" });
    const layout = new VolumeLayout(files, ["/shop/db/", "/empty"]);
    for (const next of ["/shop/db", "/shop", "/shop/db/data"])
      assert.deepEqual(await layout.removedBy([next]), []);
    for (const next of [[], ["/shop/db2"]]) assert.deepEqual(await layout.removedBy(next), ["/shop/db"]);
  });

  it("do not follow symlinks in a parent volume", async () => {
    const { files, mount } = open({ "volumes/%2Fshop/notes": "", "outside/data/file": "" });
    symlinkSync(join(files, "outside"), join(files, "volumes/%2Fshop/link"));
    assert.deepEqual(readdirSync((await mount(["/shop/link/data"]))["/shop/link/data"]), []);
    assert.ok(existsSync(join(files, "outside/data/file")));
  });
});
