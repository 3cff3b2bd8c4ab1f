import { TemporaryDirectory } from "@holdfast/testkit";

import { testObjectStore } from "../../model/interfaces/object-store.contract.ts";
import { FileSecrets } from "../file-secrets.ts";
import { FolderObjects } from "./folder-objects.ts";

testObjectStore("objects in a folder", () => {
  const directory = new TemporaryDirectory();
  const secrets = FileSecrets.open(directory.file("secrets.key"));
  const store = new FolderObjects(directory.file("uploads"), secrets, Date.now);
  const put = async (address: string, content: string): Promise<boolean> => {
    const { pathname, searchParams } = new URL(address);
    const key = pathname.split("/").at(-1) ?? "";
    const pieces = new Blob([content]).stream();
    return store.accept(key, searchParams.get("pass") ?? "", pieces).then(
      () => true,
      () => false,
    );
  };
  return { store, put };
});
