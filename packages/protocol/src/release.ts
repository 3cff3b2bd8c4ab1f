/** Identifies this release of Holdfast. */

/** Generated from the root package.json by tools/release/version.test.ts. */
export const HOLDFAST_VERSION: string = "0.7.0";

/** Defined by the bundler. */
declare const BUNDLED_BUILD_ID: string | undefined;

/** Distinguishes programs with the same version: a hash of the sources, or "source" if the program runs directly from them. */
export const BUILD_ID: string = typeof BUNDLED_BUILD_ID === "string" ? BUNDLED_BUILD_ID : "source";
