import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { it } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { FolderBlobStore } from "../storage/folder-blob-store.ts";
import { makeImage, makeIndex } from "../testing/synthetic-images.ts";
import { ImageStore } from "./image-store.ts";
import { sha256Digest, parseOciManifest } from "./manifests.ts";

it("looks up each part of an index once, however often it is listed", async (t) => {
  const blobs = await FolderBlobStore.open(new TemporaryDirectory().path);
  const imageStore = new ImageStore(blobs);
  const image = makeImage();
  for (const blob of [...image.blobs, image.manifest])
    await imageStore.put({ digest: sha256Digest(blob), size: blob.length }, Readable.from([blob]));
  const index = parseOciManifest(makeIndex(...Array.from({ length: 50 }, () => image)).manifest);
  assert.ok(index);
  const lookups = t.mock.method(blobs, "sizeOf");
  await imageStore.lacking({ ...index, parts: index.parts.slice(0, 1) });
  const forOne = lookups.mock.callCount();
  assert.equal(await imageStore.lacking(index), undefined);
  assert.equal(lookups.mock.callCount() - forOne, forOne);
  const parts = [...index.parts, { digest: image.digest, size: 1 }];
  assert.equal(await imageStore.lacking({ ...index, parts }), image.digest);
});
