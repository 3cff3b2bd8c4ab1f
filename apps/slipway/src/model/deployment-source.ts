/** Where a source comes from. */
export type DeploymentSource =
  | { readonly kind: "directory"; readonly directory: string; readonly folder?: string }
  | { readonly kind: "upload"; readonly upload: string; readonly folder?: string }
  | {
      readonly kind: "git";
      readonly repository: string;
      readonly branch: string;
      readonly commit: string;
      readonly message?: string;
      /** It was pushed from a shallow clone. */
      readonly isShallow?: true;
      readonly folder?: string;
    }
  | {
      readonly kind: "image";
      /** As `imageText` writes it, with a tag or a digest. */
      readonly image: string;
      /** It was pushed to this tag of Slipway's own registry. */
      readonly tag?: string;
      /** It redeploys this pushed deployment, and inherits the same settings. */
      readonly settingsFrom?: string;
      /** See `WantedImage`. */
      readonly settings?: Readonly<Record<string, unknown>>;
      readonly folder?: never;
    }
  /** The source of an earlier deployment. */
  | { readonly kind: "deployment"; readonly deployment: string; readonly folder?: string };
