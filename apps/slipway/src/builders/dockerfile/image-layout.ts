import { readFile } from "node:fs/promises";
import { join } from "node:path";

import type { ImageWriter } from "../../images/image-store.ts";
import {
  ociDigestHex,
  parseOciManifest,
  type ImageReader,
  type ImageManifest,
} from "../../images/manifests.ts";
import { readFileData } from "../../storage/folder-blob-store.ts";

/** A directory with one image, in the layout of buildah's "dir" transport. */
export class ImageLayout implements ImageReader {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async top(): Promise<ImageManifest> {
    const manifest = parseOciManifest(await readFile(join(this.#directory, "manifest.json")));
    if (manifest === undefined) throw new Error("buildah did not produce an image.");
    return manifest;
  }

  async manifest(digest: string): Promise<ImageManifest | undefined> {
    return parseOciManifest(await this.document(digest));
  }

  document(digest: string): Promise<Uint8Array> {
    return readFile(this.#blobPath(digest));
  }

  get(digest: string): Promise<AsyncIterable<Uint8Array>> {
    return Promise.resolve(readFileData(this.#blobPath(digest)));
  }

  async copyTo(writer: ImageWriter, manifest: ImageManifest): Promise<void> {
    for (const part of manifest.parts)
      if (!(await writer.has(part.digest))) await writer.put(part, readFileData(this.#blobPath(part.digest)));
    await writer.putManifest(manifest);
  }

  #blobPath(digest: string): string {
    return join(this.#directory, ociDigestHex(digest));
  }
}
