export interface RegistryCredentials {
  readonly username: string;
  readonly password: string;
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
