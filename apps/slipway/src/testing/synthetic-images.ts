/** Test images that are assembled without a builder and pushed without a client. They are not runnable. */

import { gzipSync } from "node:zlib";

import { IMAGE_PLATFORM } from "../images/inspect-image.ts";
import { sha256Digest } from "../images/manifests.ts";

export interface SyntheticImage {
  readonly digest: string;
  readonly mediaType: string;
  readonly manifest: Buffer;
  readonly blobs: readonly Buffer[];
  /** The images that this image lists, if it is an index. */
  readonly images: readonly SyntheticImage[];
  readonly platform: string;
}

export interface ImageOptions {
  /** The layer's content. Use different content to get distinct layers. */
  readonly content?: string | Buffer;
  readonly command?: readonly string[];
  /** The value of the "slipway.json" label. */
  readonly label?: string;
  readonly platform?: string;
}

const OCI = "application/vnd.oci.image";

export function makeImage({
  content = "",
  command = ["/app"],
  label,
  platform = IMAGE_PLATFORM,
}: ImageOptions = {}): SyntheticImage {
  const layer = gzipSync(content);
  const config = jsonOf({
    ...platformOf(platform),
    config: { Cmd: command, Labels: label === undefined ? null : { "slipway.json": label } },
    rootfs: { type: "layers", diff_ids: [sha256Digest(Buffer.from(content))] },
  });
  const mediaType = `${OCI}.manifest.v1+json`;
  const manifest = jsonOf({
    schemaVersion: 2,
    mediaType,
    config: described(`${OCI}.config.v1+json`, config),
    layers: [described(`${OCI}.layer.v1.tar+gzip`, layer)],
  });
  return {
    digest: sha256Digest(manifest),
    mediaType,
    manifest,
    blobs: [config, layer],
    images: [],
    platform,
  };
}

export function makeIndex(...images: readonly SyntheticImage[]): SyntheticImage {
  const mediaType = `${OCI}.index.v1+json`;
  const manifests = images.map((each) => ({
    ...described(each.mediaType, each.manifest),
    platform: platformOf(each.platform),
  }));
  const manifest = jsonOf({ schemaVersion: 2, mediaType, manifests });
  return { digest: sha256Digest(manifest), mediaType, manifest, blobs: [], images, platform: "" };
}

/**
 * Pushes an image. `repository` is a URL such as "http://127.0.0.1:5000/v2/team/api". Resolves with the first error
 * response, or with the response to the manifest.
 */
export async function pushImage(
  repository: string,
  reference: string,
  image: SyntheticImage,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  for (const each of image.images) await pushImage(repository, each.digest, each, headers);
  for (const blob of image.blobs) {
    const started = await fetch(`${repository}/blobs/uploads/`, { method: "POST", headers });
    if (!started.ok) return started;
    const url = new URL(started.headers.get("location") ?? "", repository);
    url.searchParams.set("digest", sha256Digest(blob));
    const sent = await fetch(url, { method: "PUT", headers, body: new Uint8Array(blob) });
    if (!sent.ok) return sent;
  }
  return fetch(`${repository}/manifests/${reference}`, {
    method: "PUT",
    headers: { ...headers, "content-type": image.mediaType },
    body: new Uint8Array(image.manifest),
  });
}

function described(mediaType: string, bytes: Buffer) {
  return { mediaType, digest: sha256Digest(bytes), size: bytes.length };
}

function platformOf(platform: string) {
  const [os, architecture] = platform.split("/");
  return { os, architecture };
}

function jsonOf(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}
