import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { ImageService, type ImageServiceOptions } from "../images/image-service.ts";
import { BlobTreeStore } from "../storage/blob-tree-store.ts";
import { FolderBlobs } from "../storage/folder-blobs.ts";

/** Opens a real `ImageService` on a new store, without registry credentials. */
export async function openImages(
  input: Pick<ImageServiceOptions, "database"> & Partial<ImageServiceOptions>,
) {
  const root = new TemporaryDirectory().path;
  const blobs = await FolderBlobs.open(join(root, "store"));
  const store = await BlobTreeStore.open(join(root, "store"), blobs);
  const standard = {
    canRun: true,
    registry: undefined,
    registryAuth: undefined,
    environment: { HOME: root },
  };
  const images = new ImageService({ ...standard, blobs, store, workDirectory: root, ...input });
  return { root, blobs, store, images };
}
