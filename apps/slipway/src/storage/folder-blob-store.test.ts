import { TemporaryDirectory } from "@holdfast/testkit";

import { testBlobs } from "./blobs.contract.ts";
import { FolderBlobStore } from "./folder-blob-store.ts";

testBlobs("blobs in a folder", 1_500_000, () => FolderBlobStore.open(new TemporaryDirectory().file("store")));
