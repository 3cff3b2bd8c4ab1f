import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { ImageBlobAuthorizer } from "../images/blob-authorizer.ts";
import { inspectBuildSource } from "./job-input.ts";

async function inspect(dockerfile, folder = "") {
  using work = new TemporaryDirectory();
  const access = new ImageBlobAuthorizer({ registry: "registry.example" } as never);
  const unpack = (_, root) => {
    mkdirSync(root);
    writeFileSync(join(root, "Dockerfile"), dockerfile);
  };
  const options = {
    workDirectory: work.path,
    store: { unpack },
    images: { requireAccess: access.require.bind(access) },
  };
  return await inspectBuildSource(options as never, {
    deployment: "shop-1",
    key: "",
    source: "",
    scope: ["shop"],
    folder,
  });
}

test("a Job may pull only accessible images, also for stages that an ONBUILD trigger could need", async () => {
  const bases = [
    "registry.example/other",
    "registry.example/shop",
    "docker://registry.example/other",
    "golang",
  ];
  const { images } = await inspect(bases.map((base) => `FROM ${base}\n`).join(""));
  assert.deepEqual(images, ["golang", "registry.example/shop"]);
  await assert.rejects(inspect("FROM scratch\nCOPY --from=registry.example/other / /"), {
    code: "image_denied",
  });
});

test("the folder of a Job's build cannot leave the source", async () => {
  await assert.rejects(inspect("FROM scratch", "../root"), { code: "source_not_found" });
});
