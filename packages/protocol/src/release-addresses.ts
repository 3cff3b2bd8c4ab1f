/** The addresses at which this release is published. */
export type ReleaseAddresses = {
  /** The URL of the manual's directory, without a trailing slash. */
  readonly docs?: string;
  /** The URL of the npm registry that has this release. It contains no character that is special in a shell. */
  readonly npmRegistry?: string;
  readonly goModule?: string;
};

/** `npm run release` sets this value in its copy of the sources. */
export const RELEASE_ADDRESSES: ReleaseAddresses = {};
