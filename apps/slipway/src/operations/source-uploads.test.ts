import { FolderObjectStore } from "../storage/folder-upload-store.ts";
import { testUploads } from "./uploads.contract.ts";

testUploads("a source that is sent from another machine", (directory, { secrets, clock }) => {
  const objects = new FolderObjectStore(directory.file("uploads"), secrets, () => clock.now());
  const put = (url, content) => {
    const { pathname, searchParams } = new URL(url);
    return objects.accept(pathname.split("/").at(-1), searchParams.get("pass"), content.stream());
  };
  return { objects, put };
});
