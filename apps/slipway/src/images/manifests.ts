/** Parses the documents that describe an image, in the OCI and Docker formats. */

import { createHash } from "node:crypto";

import { TerminalError } from "@holdfast/sdk/v1";
import { z } from "zod";

import { DIGEST_PATTERN } from "../model/image-name.ts";
import { jsonLimitError } from "../model/json-errors.ts";

/** The maximum size of a manifest, an index or an image configuration. These documents are read into memory. */
export const OCI_DOCUMENT_BYTES_MAX = 4 * 1024 * 1024;

const OCI_IMAGE = "application/vnd.oci.image.manifest.v1+json";
const OCI_INDEX = "application/vnd.oci.image.index.v1+json";
const IMAGE_TYPES = [OCI_IMAGE, "application/vnd.docker.distribution.manifest.v2+json"] as const;
const INDEX_TYPES = [OCI_INDEX, "application/vnd.docker.distribution.manifest.list.v2+json"] as const;
export const MANIFEST_MEDIA_TYPES: readonly string[] = [...IMAGE_TYPES, ...INDEX_TYPES];

const descriptor = z.object({
  digest: z.string().regex(DIGEST_PATTERN),
  size: z.number().int().nonnegative(),
  mediaType: z.string().optional(),
  platform: z.object({ os: z.string(), architecture: z.string() }).optional(),
});
const version = { schemaVersion: z.literal(2) };
// Only the OCI formats may omit the media type.
const manifest = z.union([
  z.object({
    ...version,
    mediaType: z.enum(IMAGE_TYPES).default(OCI_IMAGE),
    config: descriptor,
    layers: z.array(descriptor).nullable(),
    manifests: z.undefined().optional(),
  }),
  z.object({
    ...version,
    mediaType: z.enum(INDEX_TYPES).default(OCI_INDEX),
    manifests: z.array(descriptor),
    config: z.undefined().optional(),
  }),
]);

export type OciDescriptor = z.infer<typeof descriptor>;

export interface ImageManifest {
  readonly bytes: Uint8Array;
  readonly digest: string;
  readonly mediaType: string;
  /** Undefined for an index. */
  readonly config: OciDescriptor | undefined;
  /** The configuration and the layers of an image, or the manifests of an index. */
  readonly parts: readonly OciDescriptor[];
}

/** Reads the documents of one repository. Each method resolves with undefined if the document does not exist. */
export interface ImageReader {
  manifest(reference: string): Promise<ImageManifest | undefined>;
  document(digest: string): Promise<Uint8Array | undefined>;
  /** Streams a layer. */
  get(digest: string): Promise<AsyncIterable<Uint8Array> | undefined>;
}

/** Returns undefined if the bytes are not a valid manifest or index. */
export function parseOciManifest(bytes: Uint8Array): ImageManifest | undefined {
  const { data } = manifest.safeParse(tryParseJsonBytes(bytes));
  if (data === undefined) return undefined;
  const parts = data.config === undefined ? data.manifests : [data.config, ...(data.layers ?? [])];
  return { bytes, digest: sha256Digest(bytes), mediaType: data.mediaType, config: data.config, parts };
}

/** Undefined if the bytes are not JSON, or exceed the limits of `jsonLimitError`. */
export function tryParseJsonBytes(bytes: Uint8Array): unknown {
  const text = new TextDecoder().decode(bytes);
  if (jsonLimitError(text) !== undefined) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function sha256Digest(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

export function ociDigestHex(digest: string): string {
  if (!DIGEST_PATTERN.test(digest)) throw new Error(`"${digest}" is not a valid digest.`);
  return digest.slice("sha256:".length);
}

/** Reads a document into memory. Returns undefined if it exceeds `OCI_DOCUMENT_BYTES_MAX`. */
export async function readOciDocument(
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of content) {
    bytes += chunk.length;
    if (bytes > OCI_DOCUMENT_BYTES_MAX) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function imageInvalid(message: string): TerminalError {
  return new TerminalError(message, { code: "image_invalid", status: 422 });
}

export function imageNotFound(message: string): TerminalError {
  return new TerminalError(message, { code: "image_not_found", status: 404 });
}

export function imageAuthError(message: string): TerminalError {
  return new TerminalError(message, { code: "registry_denied", status: 422 });
}
