import type { DeploymentSource } from "./deployment-source.ts";

interface Attribution {
  readonly actor: string;
  readonly source: DeploymentSource;
}

/** Returns the person that a list names. The actor of an automatic deployment is only its repository. */
export function deploymentAuthor({ actor, source }: Attribution): string {
  return source.kind === "git" && source.connection !== undefined ? (source.author ?? actor) : actor;
}
