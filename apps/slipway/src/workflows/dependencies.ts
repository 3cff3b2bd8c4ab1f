import type { Context, ObjectContext, RunOptions, StepContext } from "@holdfast/sdk/v1";

import type { SlipwayDb } from "../database/database.ts";
import type { AppAddresses } from "../model/app-identity.ts";
import { imageCheckFailedWarning, withWarningLines } from "../model/image-warnings.ts";
import type { BuildCaches, AppBuilder } from "../model/interfaces/builder.ts";
import type { TlsCertificateManager } from "../model/interfaces/certificates.ts";
import type { SlipwayClock } from "../model/interfaces/clock.ts";
import type { Edge } from "../model/interfaces/edge.ts";
import type { FileTreeStore, SourceUploadLookup } from "../model/interfaces/file-tree-store.ts";
import type { ImageProvider } from "../model/interfaces/images.ts";
import type { JobCaches } from "../model/interfaces/job-caches.ts";
import type { UploadStore } from "../model/interfaces/object-store.ts";
import type { Region } from "../model/interfaces/region.ts";
import type { SecretCipher } from "../model/interfaces/secret-cipher.ts";
import type { DeployStepStore } from "../model/interfaces/step-recorder.ts";
import type { AlertConfig } from "../notifications/dependencies.ts";
import type { DesiredStatePublisher } from "./desired-state.ts";

export interface WorkflowDeps {
  readonly database: SlipwayDb;
  readonly desired: DesiredStatePublisher;
  readonly clock: SlipwayClock;
  readonly secrets: SecretCipher;
  readonly builder: AppBuilder;
  readonly images: ImageProvider;
  readonly store: FileTreeStore;
  /** True if the store is in a bucket, and may therefore be unavailable. */
  readonly hasBucket: boolean;
  readonly uploads: SourceUploadLookup;
  readonly objects: UploadStore;
  readonly edge: Edge;
  /** Undefined if the edge proxy does not listen for TLS. */
  readonly certificates: TlsCertificateManager | undefined;
  readonly regions: readonly Region[];
  readonly recorder: DeployStepStore;
  readonly workspace: AppDataCleaner;
  /** The domain of the host names in journals and health checks. It never changes. */
  readonly baseDomain: string;
  /** The domains of `--base-domain`, under which the generated host names are also served. Users see the first one. */
  readonly publicDomains: readonly string[];
  readonly addresses: AppAddresses;
  readonly caches: BuildCaches;
  /** Defined with a bucket. */
  readonly jobCaches?: JobCaches | undefined;
  /** The maximum number of concurrent instances across all deployments. */
  readonly instancesMax: number;
  /** If true, Slipway follows no repository, posts no commit status, sends no alert and starts no scheduled command. */
  readonly isAutomationPaused?: boolean;
  readonly alerts?: AlertConfig | undefined;
}

/**
 * The options for `runDeployStep`. `timeout` is omitted, because each execution writes a row and a timeout would count time
 * spent waiting for an unavailable database.
 */
export interface DeploymentStepOptions<Result> extends Omit<RunOptions<Result>, "timeout"> {
  readonly deployment: string;
  readonly name: string;
  /**
   * If true, the step's result is reused even if the workflow restarts. Set this for steps that are slow or must not be
   * repeated. The step's name must be unique in the deployment.
   */
  readonly isOnce?: boolean;
  readonly describe?: (result: Result) => string;
  /** Called after the work has succeeded. The warnings follow the description, and are not part of the result. */
  readonly warn?: () => Promise<readonly string[]>;
}

/**
 * Runs a step, and shows the step and all of its attempts on the deployment's page. The result must be JSON-serializable.
 *
 * Use plain `ctx.run` for steps that should not be shown.
 */
export function runDeployStep<Result>(
  ctx: Context,
  deps: WorkflowDeps,
  { deployment, name, isOnce = false, describe, warn, ...options }: DeploymentStepOptions<Result>,
  work: (step: StepContext) => Promise<Result>,
): Promise<Result> {
  const execute = (step: StepContext): Promise<Result> => {
    let warnings: readonly string[] | undefined;
    return deps.recorder.record(
      { deployment, name, key: isOnce ? `once:${name}` : step.idempotencyKey },
      async () => {
        const result = await work(step);
        warnings = await warn?.().catch(imageCheckFailedWarning);
        return result;
      },
      warn === undefined ? describe : (result) => withWarningLines(describe?.(result) ?? "", warnings),
    );
  };
  return ctx.run(name, execute as never, options) as Promise<Result>;
}

/** The user-visible contents of the data directory: deployment logs and applications' persistent files. */
export interface AppDataCleaner {
  /** Deletes a deployment's logs. Idempotent. */
  remove(deployment: string): Promise<void>;
  /** Deletes an environment's persistent files. Idempotent. */
  removeFiles(environment: string): Promise<void>;
}

/**
 * Wraps a handler whose first step is a point of no return. Once the handler has started, it finishes its work even if
 * it is cancelled. A queued call can still be cancelled.
 */
export function noCancelHandler<Input extends readonly unknown[], Output>(
  handler: (ctx: ObjectContext, ...input: Input) => Promise<Output>,
): (ctx: ObjectContext, ...input: Input) => Promise<Output> {
  return (ctx, ...input) => ctx.cleanup((c) => handler(c, ...input));
}
