import { LocalBuilder, type LocalBuilderOptions } from "../builders/local-builder.ts";
import type { SlipwayDb } from "../database/database.ts";
import type { ImageResolver } from "../images/image-service.ts";
import type { Leadership } from "../model/interfaces/leadership.ts";
import type { Config } from "./config.ts";
import type { ArtifactStores } from "./open-artifact-stores.ts";

export interface BuilderParts extends Pick<LocalBuilderOptions, "workDirectory" | "caches"> {
  readonly database: SlipwayDb;
  readonly leadership: Leadership | undefined;
  readonly stores: ArtifactStores;
  readonly images: ImageResolver;
  /** Identifies this installation's objects in a cluster. */
  readonly identity: string;
  readonly logPath: (name: string, deployment: string) => string;
  readonly onBuildOutput: (deployment: string, line: string) => void;
  readonly onWarning: (message: string) => void;
}

export async function openBuilder(
  { dataDirectory: owner, environment, npm }: Config,
  { stores, workDirectory, caches, images, logPath, onBuildOutput }: BuilderParts,
): Promise<LocalBuilder> {
  return new LocalBuilder({
    store: stores.store,
    workDirectory,
    caches,
    images: images.canRun ? images : undefined,
    logPath: (deployment) => logPath("build", deployment),
    onOutput: onBuildOutput,
    owner,
    environment,
    npm,
  });
}
