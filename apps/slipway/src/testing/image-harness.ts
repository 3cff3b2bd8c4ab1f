import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { ImageResolver, type ImageServiceOptions } from "../images/image-service.ts";
import { FolderBlobStore } from "../storage/folder-blob-store.ts";
import { openTestTreeStore } from "./tree-store.ts";

/** Opens a real `ImageResolver` on a new store, without registry credentials. */
export async function openImages(
  input: Pick<ImageServiceOptions, "database"> & Partial<ImageServiceOptions>,
) {
  const root = new TemporaryDirectory().path;
  const blobs = await FolderBlobStore.open(join(root, "store"));
  const store = await openTestTreeStore(join(root, "store"), blobs);
  const standard = {
    canRun: true,
    registry: undefined,
    registryAuth: undefined,
    environment: { HOME: root },
  };
  const images = new ImageResolver({ ...standard, blobs, store, workDirectory: root, ...input });
  return { root, blobs, store, images };
}
