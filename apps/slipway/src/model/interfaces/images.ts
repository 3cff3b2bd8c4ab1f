import type { ImageName } from "../image-name.ts";
import type { Scope } from "../scope.ts";
import type { Built } from "./builder.ts";

/** The fields are named as in the API of Docker's engine. With a token, the user name and the password may be empty. */
export interface RegistryCredentials {
  readonly username: string;
  readonly password: string;
  /** An OAuth 2 refresh token for the registry's token service. */
  readonly identitytoken?: string;
  /** A bearer token for the registry itself. */
  readonly registrytoken?: string;
}

/** What a container engine needs to get an image. */
export interface Pull {
  /** With host and digest: "localhost:7070/shop@sha256:…". */
  readonly reference: string;
  readonly credentials?: RegistryCredentials;
}

/**
 * Tells a region how to pull an image. An image is named with its digest: "registry.example/team/api@sha256:…", or without a host,
 * "shop@sha256:…", in Slipway's own registry, whose port may be another one at the next start.
 */
export interface Images {
  /** Ask before each pull: credentials may have changed. */
  pullOf(image: string): Promise<Pull>;
}

/** An image that somebody else has built. */
export interface WantedImage {
  /** With a tag or a digest. */
  readonly image: string;
  /** What a slipway.json would have. Each setting comes before that of the image's label. */
  readonly settings?: Readonly<Record<string, unknown>>;
  /** The `externalSettings` of an earlier deployment. The image's label overrides them. */
  readonly inherited?: Readonly<Record<string, unknown>>;
}

/** Images as the sources of deployments. */
export interface ImageSources {
  /** Whether the regions run containers. */
  readonly canRun: boolean;
  /**
   * Finds the digest, and how the image is to run. May be repeated.
   *
   * @throws RegistryUnavailableError or another error that is worth another try, and TerminalError for the rest.
   */
  adopt(wanted: WantedImage, deployment: string, signal: AbortSignal): Promise<Built>;
  /** @throws TerminalError if the image belongs to a project outside the scope. */
  requireAccess(scope: Scope, image: ImageName): Promise<void>;
  /** Deletes what no deployment needs from Slipway's own registry. */
  collect(): Promise<void>;
}

/** A registry does not answer, or cannot serve at present. The message is for people, and has no secret. */
export class RegistryUnavailableError extends Error {
  override readonly name = "RegistryUnavailableError";
}
