import { join } from "node:path";

import { TemporaryDirectory } from "@holdfast/testkit";

import { LocalImages, type LocalImagesOptions } from "../images/local-images.ts";
import { BlobTreeStore } from "../storage/blob-tree-store.ts";
import { FolderBlobs } from "../storage/folder-blobs.ts";

/** Opens a real `LocalImages` on a new store, without registry credentials. */
export async function openImages(input: Pick<LocalImagesOptions, "database"> & Partial<LocalImagesOptions>) {
  const root = new TemporaryDirectory().path;
  const blobs = await FolderBlobs.open(join(root, "store"));
  const store = await BlobTreeStore.open(join(root, "store"), blobs);
  const standard = {
    canRun: true,
    registry: undefined,
    registryAuth: undefined,
    environment: { HOME: root },
  };
  const images = new LocalImages({ ...standard, blobs, store, workDirectory: root, ...input });
  return { root, blobs, store, images };
}
