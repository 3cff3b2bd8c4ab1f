import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { LocalSources } from "../machine/local-sources.ts";
import { Repositories } from "../machine/repositories.ts";
import { packInto } from "../machine/store/archive-file.ts";
import { DirectoryStore } from "../machine/store/directory-store.ts";
import { FolderObjects } from "../machine/store/folder-objects.ts";
import { World } from "../testing/world.ts";
import { UploadRequests } from "./upload-requests.ts";

/** A Slipway that takes uploads, and a packed source. */
async function openWorld() {
  const world = await World.open();
  const directory = new TemporaryDirectory();
  const { machine } = world;
  const objects = new FolderObjects(directory.file("uploads"), machine.secrets, () => machine.clock.now());
  const store = await DirectoryStore.open(directory.file("store"));
  const { database, recorder } = machine;
  const sources = new LocalSources({
    database,
    recorder,
    objects,
    store,
    repositories: new Repositories(directory.file("git")),
    workDirectory: directory.path,
    dataDirectory: directory.path,
  });
  // The services have this machine already.
  Object.assign(machine, { objects, uploads: sources, store });

  const application = new TemporaryDirectory();
  writeFileSync(application.file("server.js"), "listen()");
  const file = directory.file("packed");
  await packInto(file, application.path, { leaveOut: () => false });
  const content = readFileSync(file);
  const sha256 = createHash("sha256").update(content).digest("hex");
  const uploads = new UploadRequests(world.core);

  const announce = async (digest = sha256) => {
    const { upload, url } = await uploads.create({ bytes: content.length, sha256: digest }, "http://slipway");
    const pass = new URL(url).searchParams.get("pass") ?? "";
    return { upload, send: () => objects.accept(upload, pass, new Blob([content]).stream()) };
  };
  const deploy = async (upload: string) => {
    const source = { kind: "upload", upload } as const;
    const wanted = { name: "shop", origin: "laptop:/shop", source, trigger: "api", actor: "ada" };
    const { id } = await world.deployments.create(wanted);
    await world.deployments.bringSource(id);
    return id;
  };
  return {
    world,
    uploads,
    objects,
    announce,
    deploy,
    [Symbol.asyncDispose]: () => world[Symbol.asyncDispose](),
  };
}

describe("a source that is sent from another machine", () => {
  it("may arrive before its deployment is made", async () => {
    await using rig = await openWorld();
    const { upload, send } = await rig.announce();
    await send();
    await rig.uploads.arrived(upload);
    const id = await rig.deploy(upload);
    await rig.world.advance("5s");
    assert.equal(await rig.world.statusOf(id), "ready");
  });

  it("may arrive while its deployment waits, and be reported twice", async () => {
    await using rig = await openWorld();
    const { upload, send } = await rig.announce();
    const id = await rig.deploy(upload);
    await rig.world.advance("5s");
    assert.equal(await rig.world.statusOf(id), "awaiting_upload");
    await send();
    await Promise.all([rig.uploads.arrived(upload), rig.uploads.arrived(upload)]);
    await rig.world.advance("5s");
    assert.equal(await rig.world.statusOf(id), "ready");
    await rig.uploads.arrived(upload);
    assert.equal(rig.world.machine.builder.builds.length, 1);
  });

  it("is found when nobody reports it", async () => {
    await using rig = await openWorld();
    const { upload, send } = await rig.announce();
    const id = await rig.deploy(upload);
    await send();
    // Files are read in real time, however quickly the clock goes.
    await until(async () => {
      await rig.world.advance("5s");
      return (await rig.world.statusOf(id)) === "ready";
    });
  });

  it("is given up after an hour, and deleted", async () => {
    await using rig = await openWorld();
    const { upload, send } = await rig.announce();
    const id = await rig.deploy(upload);
    await rig.world.advance("61m");
    assert.equal((await rig.world.views.deployment(id))?.failure?.code, "upload_expired");
    await assert.rejects(send(), /time for this upload is over/);
    await rig.world.look();
    const left = await rig.world.machine.database.read.selectFrom("upload").selectAll().execute();
    assert.deepEqual(left, []);
  });

  it("that is not what was announced fails its deployment", async () => {
    await using rig = await openWorld();
    const { upload, send } = await rig.announce("0".repeat(64));
    const id = await rig.deploy(upload);
    await send();
    await rig.uploads.arrived(upload);
    await rig.world.advance("5s");
    assert.equal((await rig.world.views.deployment(id))?.failure?.code, "upload_corrupt");
  });
});
