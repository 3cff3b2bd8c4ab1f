import { join } from "node:path";

import { tryParseJson } from "../../images/manifests.ts";
import { readIfExists, replaceFile } from "../local/version-folder.ts";

/** Records the images that Slipway has pulled for this data directory. Only these images are ever pruned. */
export class PullRecord {
  readonly #file: string;
  /** Maps the engine's reference for each image to the name used in plans. */
  readonly #images: Map<string, string>;
  #saved: Promise<unknown> = Promise.resolve();

  constructor(dataDirectory: string) {
    this.#file = join(dataDirectory, "pulled-images.json");
    // A corrupt file counts as empty. At worst, some images are never pruned.
    const stored = tryParseJson(Buffer.from(readIfExists(this.#file) ?? "")) as
      | Record<string, string>
      | undefined;
    this.#images = new Map(Object.entries(stored ?? {}));
  }

  entries(): readonly (readonly [reference: string, image: string])[] {
    return [...this.#images];
  }

  add(reference: string, image: string): Promise<void> {
    this.#images.set(reference, image);
    return this.#save();
  }

  delete(reference: string): Promise<void> {
    this.#images.delete(reference);
    return this.#save();
  }

  #save(): Promise<void> {
    const saving = this.#saved.then(() =>
      replaceFile(this.#file, JSON.stringify(Object.fromEntries(this.#images))),
    );
    this.#saved = saving.catch(() => undefined); // The caller receives the error.
    return saving;
  }
}
