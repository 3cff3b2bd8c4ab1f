/** Distinguishes programs that have the same version number. */

/** Defined by the bundler. */
declare const BUNDLED_BUILD_ID: string | undefined;

/** A hash of the sources, or "source" if the program runs directly from them. */
export const BUILD_ID: string = typeof BUNDLED_BUILD_ID === "string" ? BUNDLED_BUILD_ID : "source";
