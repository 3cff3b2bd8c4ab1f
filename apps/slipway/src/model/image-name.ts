/** Parses and formats image names, both as users write them and as Slipway stores them. */

import { TerminalError } from "@holdfast/sdk/v1";

export const DOCKER_HUB = "docker.io";
export const LATEST_TAG = "latest";
export const DIGEST_PATTERN = /^sha256:[0-9a-f]{64}$/;
export const IMAGE_TAG_PATTERN = /^\w[\w.-]{0,127}$/;

const PART = /^[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*$/;
const HOST = /^([a-z0-9]([a-z0-9.-]*[a-z0-9])?|\[[0-9a-f:]+\])(:\d{1,5})?$/i;
const HUB_NAMES = new Set([DOCKER_HUB, "index.docker.io", "registry-1.docker.io"]);
const NAME_CHARACTERS_MAX = 255;
const SHORT_DIGEST_LENGTH = "sha256:".length + 12;

export interface ImageName {
  /** The host and port. Undefined for Slipway's own registry. */
  readonly registry: string | undefined;
  readonly repository: string;
  /** A digest or a tag. */
  readonly reference: string;
}

/**
 * Parses a name as Docker does: "nginx" means "docker.io/library/nginx:latest". A tag is ignored if there is a digest.
 *
 * @throws TerminalError "image_invalid". The message does not quote the text, which may be a URL with a password.
 */
export function parseImageName(text: string): ImageName & { readonly registry: string } {
  if (text.includes("://")) throw invalid('The name must not start with a scheme, such as "https://"');
  const [named = "", digest, more] = text.split("@");
  if (more !== undefined || (digest !== undefined && !DIGEST_PATTERN.test(digest)))
    throw invalid('"@" must be followed by "sha256:" and 64 hexadecimal digits');
  const colon = named.lastIndexOf(":");
  const hasTag = colon > named.lastIndexOf("/");
  const tag = hasTag ? named.slice(colon + 1) : LATEST_TAG;
  if (!IMAGE_TAG_PATTERN.test(tag))
    throw invalid('A tag can have up to 128 letters, digits, "_", "." and "-"');
  const parts = (hasTag ? named.slice(0, colon) : named).split("/");
  const [first = ""] = parts;
  const hasHost = parts.length > 1 && (/[.:A-Z]/.test(first) || first === "localhost");
  if (hasHost && !isHost(first)) throw invalid("The part before the first slash is not a valid host");
  const registry = hasHost ? canonicalRegistry(first) : DOCKER_HUB;
  const path = hasHost ? parts.slice(1) : parts;
  if (!path.every((part) => PART.test(part)) || path.join("/").length > NAME_CHARACTERS_MAX)
    throw invalid(
      'A repository name must consist of lowercase letters and digits, separated by ".", "_", "-" or "/"',
    );
  const isOfficial = registry === DOCKER_HUB && path.length === 1;
  return {
    registry,
    repository: [...(isOfficial ? ["library"] : []), ...path].join("/"),
    reference: digest ?? tag,
  };
}

/** Parses the output of `formatImageName`. Only names in Slipway's own registry have no slash. */
export function parseStoredImageName(text: string): ImageName {
  if (text.includes("/")) return parseImageName(text);
  const end = text.search(/[@:]/);
  return { registry: undefined, repository: text.slice(0, end), reference: text.slice(end + 1) };
}

export function formatImageName({ registry, repository, reference }: ImageName): string {
  const host = registry === undefined ? "" : `${registry}/`;
  return `${host}${repository}${DIGEST_PATTERN.test(reference) ? "@" : ":"}${reference}`;
}

export function shortImageName(image: string): string {
  const at = image.indexOf("@");
  return at === -1 ? image : image.slice(0, at + 1 + SHORT_DIGEST_LENGTH);
}

/** Returns a registry's canonical name. Docker Hub has three names. */
export function canonicalRegistry(host: string): string {
  const name = host.toLowerCase();
  return HUB_NAMES.has(name) ? DOCKER_HUB : name;
}

/** Returns whether the registry is on this machine, in which case TLS is optional. */
export function isLocalRegistry(registry: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$/.test(registry);
}

/** Returns whether the text is a valid prefix for repositories, such as "registry.example/team". */
export function isImageRepositoryPrefix(text: string): boolean {
  const [host = "", ...path] = text.split("/");
  return isHost(host) && (/[.:]/.test(host) || host === "localhost") && path.every((part) => PART.test(part));
}

function isHost(text: string): boolean {
  return HOST.test(text) && URL.canParse(`https://${text}`);
}

function invalid(rule: string): TerminalError {
  return new TerminalError(`Invalid image name. ${rule}. Example: registry.example/team/api:1.2`, {
    code: "image_invalid",
    status: 400,
  });
}
