export const LINK_MODES = ["production", "by-name"] as const;

/** The settings that belong to a project rather than to its source. They apply from the next deployment. */
export interface ProjectSettings {
  /** With "by-name", the links of the project's previews reach environments of the same name, and never production. */
  readonly links: (typeof LINK_MODES)[number];
  /** Whether builds get the application's address, environment and commit. */
  readonly buildIdentity: boolean;
}

export const DEFAULT_PROJECT_SETTINGS: ProjectSettings = { links: "production", buildIdentity: false };
