import type { Context, RunOptions, StepContext } from "@holdfast/sdk";

import type { Database } from "../database/database.ts";
import { checkFailed, withWarnings } from "../model/image-warnings.ts";
import type { Builder } from "../model/interfaces/builder.ts";
import type { Caches } from "../model/interfaces/caches.ts";
import type { Certificates } from "../model/interfaces/certificates.ts";
import type { Clock } from "../model/interfaces/clock.ts";
import type { Edge } from "../model/interfaces/edge.ts";
import type { ImageSources } from "../model/interfaces/images.ts";
import type { ObjectStore } from "../model/interfaces/object-store.ts";
import type { Region } from "../model/interfaces/region.ts";
import type { Secrets } from "../model/interfaces/secrets.ts";
import type { StepRecorder } from "../model/interfaces/step-recorder.ts";
import type { TreeStore } from "../model/interfaces/tree-store.ts";
import type { Uploads } from "../model/interfaces/uploads.ts";
import type { Workspace } from "../model/interfaces/workspace.ts";
import type { DesiredState } from "./desired-state.ts";

/** What the durable part works with. */
export interface Machine {
  readonly database: Database;
  readonly desired: DesiredState;
  readonly clock: Clock;
  readonly secrets: Secrets;
  readonly builder: Builder;
  readonly images: ImageSources;
  readonly store: TreeStore;
  /** The store is in one, so it may be away. */
  readonly hasBucket: boolean;
  readonly uploads: Uploads;
  readonly objects: ObjectStore;
  readonly edge: Edge;
  /** Undefined if the edge does not listen for TLS. */
  readonly certificates: Certificates | undefined;
  readonly regions: readonly Region[];
  readonly recorder: StepRecorder;
  readonly workspace: Workspace;
  readonly baseDomain: string;
  readonly caches: Caches;
  /** Most instances of all deployments that may run at a time. */
  readonly instancesMax: number;
}

/** It has no `timeout`: each execution is a row, so a limit would count the wait for a database that is away. */
export interface ShownStep<Result> extends Omit<RunOptions<Result>, "timeout"> {
  readonly deployment: string;
  readonly name: string;
  /** Takes long or must not be repeated: even if the workflow begins again, its result is used. Its name is unique in the deployment. */
  readonly isOnce?: boolean;
  /** For people. */
  readonly describe?: (result: Result) => string;
  /** Called after the work has succeeded. The warnings follow the description, and are not part of the result. */
  readonly warn?: () => Promise<readonly string[]>;
}

/**
 * A step that people see on the deployment's page, with every attempt. Its result must fit in JSON.
 *
 * Steps without a line there are plain `ctx.run`.
 */
export function shownStep<Result>(
  ctx: Context,
  machine: Machine,
  { deployment, name, isOnce = false, describe, warn, ...options }: ShownStep<Result>,
  work: (step: StepContext) => Promise<Result>,
): Promise<Result> {
  const execute = (step: StepContext): Promise<Result> => {
    let warnings: readonly string[] | undefined;
    return machine.recorder.record(
      { deployment, name, key: isOnce ? `once:${name}` : step.idempotencyKey },
      async () => {
        const result = await work(step);
        warnings = await warn?.().catch(checkFailed);
        return result;
      },
      warn === undefined ? describe : (result) => withWarnings(describe?.(result) ?? "", warnings),
    );
  };
  return ctx.run(name, execute as never, options) as Promise<Result>;
}
