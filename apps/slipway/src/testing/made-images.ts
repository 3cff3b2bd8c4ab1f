/** Test images that are assembled without a builder and pushed without a client. They are not runnable. */

import { gzipSync } from "node:zlib";

import { PLATFORM } from "../images/inspect-image.ts";
import { digestOf } from "../images/manifests.ts";

export interface MadeImage {
  readonly digest: string;
  readonly mediaType: string;
  readonly manifest: Buffer;
  readonly blobs: readonly Buffer[];
  /** The images that this image lists, if it is an index. */
  readonly images: readonly MadeImage[];
  readonly platform: string;
}

export interface ImageWishes {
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
  platform = PLATFORM,
}: ImageWishes = {}): MadeImage {
  const layer = gzipSync(content);
  const config = jsonOf({
    ...platformOf(platform),
    config: { Cmd: command, Labels: label === undefined ? null : { "slipway.json": label } },
    rootfs: { type: "layers", diff_ids: [digestOf(Buffer.from(content))] },
  });
  const mediaType = `${OCI}.manifest.v1+json`;
  const manifest = jsonOf({
    schemaVersion: 2,
    mediaType,
    config: described(`${OCI}.config.v1+json`, config),
    layers: [described(`${OCI}.layer.v1.tar+gzip`, layer)],
  });
  return { digest: digestOf(manifest), mediaType, manifest, blobs: [config, layer], images: [], platform };
}

export function makeIndex(...images: readonly MadeImage[]): MadeImage {
  const mediaType = `${OCI}.index.v1+json`;
  const manifests = images.map((each) => ({
    ...described(each.mediaType, each.manifest),
    platform: platformOf(each.platform),
  }));
  const manifest = jsonOf({ schemaVersion: 2, mediaType, manifests });
  return { digest: digestOf(manifest), mediaType, manifest, blobs: [], images, platform: "" };
}

/**
 * Pushes an image. `repository` is a URL such as "http://127.0.0.1:5000/v2/team/api". Resolves with the first error
 * response, or with the response to the manifest.
 */
export async function pushImage(
  repository: string,
  reference: string,
  image: MadeImage,
  headers: Readonly<Record<string, string>> = {},
): Promise<Response> {
  for (const each of image.images) await pushImage(repository, each.digest, each, headers);
  for (const blob of image.blobs) {
    const begun = await fetch(`${repository}/blobs/uploads/`, { method: "POST", headers });
    if (!begun.ok) return begun;
    const url = new URL(begun.headers.get("location") ?? "", repository);
    url.searchParams.set("digest", digestOf(blob));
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
  return { mediaType, digest: digestOf(bytes), size: bytes.length };
}

function platformOf(platform: string) {
  const [os, architecture] = platform.split("/");
  return { os, architecture };
}

function jsonOf(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}
