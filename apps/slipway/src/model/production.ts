/** The environment that a project has from the start. The others are previews. */
export const PRODUCTION = "production";

/** In place of an environment's name, where variables are meant: those that every preview of the project gets. */
export const ALL_PREVIEWS = "*";
