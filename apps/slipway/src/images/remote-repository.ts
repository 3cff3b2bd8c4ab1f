import { DIGEST } from "../model/image-name.ts";
import { RegistryUnavailableError } from "../model/interfaces/images.ts";
import type { ImageWriter } from "./image-store.ts";
import {
  digestOf,
  imageInvalid,
  MANIFEST_TYPES,
  parseManifest,
  type Descriptor,
  type ImageReader,
  type Manifest,
} from "./manifests.ts";
import { RegistrySession, type Answer, type SessionOptions } from "./registry-session.ts";

/** A repository in an external registry. Content requested by digest is verified against that digest. */
export class RemoteRepository implements ImageReader, ImageWriter {
  readonly #session: RegistrySession;
  readonly #name: string;
  readonly #tag: string | undefined;

  /** `tag` is applied to the pushed manifest, because registries delete untagged manifests. */
  constructor(options: SessionOptions, tag?: string) {
    this.#session = new RegistrySession(options);
    this.#name = `${options.registry}/${options.repository}`;
    this.#tag = tag;
  }

  async manifest(reference: string): Promise<Manifest | undefined> {
    const bytes = await this.#read("manifests", reference);
    if (bytes === undefined) return undefined;
    const manifest = parseManifest(bytes);
    if (manifest !== undefined) return manifest;
    throw imageInvalid(
      `${reference} in ${this.#name} is not an OCI manifest or a manifest from Docker 1.10 or later.`,
    );
  }

  document(digest: string): Promise<Uint8Array | undefined> {
    return this.#read("blobs", digest);
  }

  async get(digest: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    return (await this.#session.ask(`blobs/${digest}`, { isStreamed: true })).content;
  }

  async has(digest: string): Promise<boolean> {
    return (await this.#session.ask(`blobs/${digest}`, { method: "HEAD" })).status !== 404;
  }

  async put({ digest, size }: Descriptor, content: AsyncIterable<Uint8Array>): Promise<void> {
    const begun = this.#taken(await this.#session.ask("blobs/uploads/", { method: "POST" }));
    const url = new URL(begun.headers.get("location") ?? "", begun.url);
    url.search += `${url.search === "" ? "" : "&"}digest=${digest}`;
    const headers = { "content-type": "application/octet-stream", "content-length": String(size) };
    this.#taken(await this.#session.ask(url, { method: "PUT", headers, body: content }));
  }

  async putManifest({ bytes, digest, mediaType }: Manifest): Promise<void> {
    const asked = { method: "PUT", headers: { "content-type": mediaType }, body: bytes };
    this.#taken(await this.#session.ask(`manifests/${this.#tag ?? digest}`, asked));
  }

  async #read(kind: "manifests" | "blobs", reference: string): Promise<Uint8Array | undefined> {
    const headers = kind === "manifests" ? { accept: MANIFEST_TYPES.join(", ") } : {};
    const { status, bytes } = await this.#session.ask(`${kind}/${reference}`, { headers });
    if (status === 404) return undefined;
    if (!DIGEST.test(reference) || digestOf(bytes) === reference) return bytes;
    throw imageInvalid(`The content that ${this.#name} returned does not match the digest ${reference}.`);
  }

  #taken(answer: Answer): Answer {
    if (answer.status !== 404) return answer;
    throw new RegistryUnavailableError(
      `${this.#name} responded to an upload with 404. You may need to create the repository first.`,
    );
  }
}
