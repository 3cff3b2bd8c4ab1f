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
  /** The source of an earlier deployment. */
  | { readonly kind: "deployment"; readonly deployment: string; readonly folder?: string };
