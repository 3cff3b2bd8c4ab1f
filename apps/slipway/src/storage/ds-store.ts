/** Finder creates this file in any directory that a user views. It is never data. */
export const DS_STORE = ".DS_Store";
