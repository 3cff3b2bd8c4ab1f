import { TemporaryDirectory } from "@holdfast/testkit";

import { testBlobs } from "./blobs.contract.ts";
import { FolderBlobs } from "./folder-blobs.ts";

testBlobs("blobs in a folder", 1_500_000, () => FolderBlobs.open(new TemporaryDirectory().file("store")));
