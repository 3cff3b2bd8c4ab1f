/** Finder creates this file in any directory that a user views. It is never data. */
export const FINDER_FILE = ".DS_Store";
