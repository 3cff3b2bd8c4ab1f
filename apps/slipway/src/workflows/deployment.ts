import { TerminalError, workflow, type RetryOptions, type WorkflowContext } from "@holdfast/sdk";
import { z } from "zod";

import type { ActivationRequest } from "../database/activate.ts";
import { linksFor } from "../database/links.ts";
import { transition } from "../database/transition.ts";
import type { DeploymentSource } from "../model/deployment-source.ts";
import type { DeploymentStatus } from "../model/deployment-status.ts";
import type { Built } from "../model/interfaces/builder.ts";
import { shownFiles, type Tree } from "../model/interfaces/tree-store.ts";
import { instancesOf, parsePlan, planOf } from "../model/plan.ts";
import { PRODUCTION } from "../model/production.ts";
import { bringUp } from "./bring-up.ts";
import { readVariables } from "./desired-state.ts";
import { failureOf, giveUp } from "./give-up.ts";
import { shownStep, type Machine } from "./machine.ts";
import { environmentActivate } from "./references.ts";
import { hasToEndFirst } from "./regions.ts";

export interface DeployRequest {
  readonly deployment: string;
}

export interface DeployResult {
  readonly deployment: string;
  /** Host name of its environment. */
  readonly host: string;
  readonly artifact: string;
  /** "held": it is ready, and has to be promoted, because its environment was rolled back meanwhile. */
  readonly outcome: "live" | "held";
  /** The deployment that was live before. */
  readonly previous?: string;
}

/** After these, the upload is looked for: the message that it is complete may have been lost. */
const UPLOAD_LOOKS = ["30s", "90s", "8m", "20m", "30m"] as const;
/** For Slipway's own failures. A build that fails by itself is not repeated. */
const BUILD_RETRY: RetryOptions = { attempts: 3, initial: "1s" };
const SHOWN_DIGEST = "sha256:".length + 12;

type Ctx = WorkflowContext<{ readonly uploaded: typeof uploadedTree }>;

const deployRequest = z.object({ deployment: z.string() });
const uploadedTree = z.object({ digest: z.string(), files: z.number(), bytes: z.number() });

/**
 * Brings a deployment on its way, from its source to its visitors. Every step is recorded, so after any interruption it goes on behind
 * the last one that had ended. If it fails for good, its status says so, and all that runs of it follows from the status.
 */
export function defineDeployment(machine: Machine) {
  return workflow(
    "deployment",
    { input: deployRequest, key: ({ deployment }) => deployment, promises: { uploaded: uploadedTree } },
    async (ctx, { deployment }): Promise<DeployResult> => {
      try {
        await awaitSource(ctx, machine, deployment);
        await build(ctx, machine, deployment);
        const { environment, host, artifact, isBeside } = await ctx.run("look", () =>
          placeOf(machine, deployment),
        );
        // Beside the live version, so that a slow start keeps nobody from switching. Versions that keep files start one after another.
        if (isBeside) await bringUp(ctx, machine, deployment);
        const request: ActivationRequest = {
          id: deployment,
          kind: "deploy",
          deployment,
          actor: "deployment",
        };
        const { outcome, from } = await ctx.call(environmentActivate, environment, request);
        if (outcome === "superseded") throw superseded(deployment);
        const previous = from === undefined || from === deployment ? {} : { previous: from };
        return { deployment, host, artifact, outcome: outcome === "held" ? "held" : "live", ...previous };
      } catch (error) {
        await ctx.run("give up", () => giveUp(machine, deployment, failureOf(error)));
        throw error;
      }
    },
  );
}

/** The upload runs outside of this workflow. It may have ended already, or end within the hour. */
async function awaitSource(ctx: Ctx, machine: Machine, deployment: string): Promise<void> {
  const isThere = await ctx.run("look for the source", () => holdSource(machine, deployment));
  if (isThere) return;
  for (const patience of UPLOAD_LOOKS) {
    const uploaded = await ctx.promise("uploaded").get({ timeout: patience });
    if (uploaded.ok) return ctx.run("source", () => noteSource(machine, deployment, uploaded.value));
    if (uploaded.reason === "rejected") {
      throw new TerminalError(uploaded.error.message, { code: "source_not_found", status: 422 });
    }
    const found = await ctx.run("look for the upload", () => machine.uploads.find(deployment));
    if (found !== null) return ctx.run("source", () => noteSource(machine, deployment, found));
  }
  throw new TerminalError("The source did not arrive within an hour.", {
    code: "upload_expired",
    status: 408,
  });
}

/** Whether the source is known, as with the source of an earlier deployment. This one keeps it as well then. */
async function holdSource({ database, store }: Machine, deployment: string): Promise<boolean> {
  const row = await database.read
    .selectFrom("deployment")
    .select("sourceDigest")
    .where("id", "=", deployment)
    .executeTakeFirst();
  const digest = row?.sourceDigest ?? null;
  if (digest === null) return false;
  if (await store.hold(digest, deployment)) return true;
  throw new TerminalError("The source is no longer stored.", { code: "source_not_found", status: 410 });
}

async function noteSource({ database, clock }: Machine, deployment: string, { digest }: Tree): Promise<void> {
  await database.change(async (change) => {
    await change
      .updateTable("deployment")
      .set({ sourceDigest: digest })
      .where("id", "=", deployment)
      .execute();
    await advance(change, deployment, "awaiting_upload", "queued", clock.now());
  });
}

async function build(ctx: Ctx, machine: Machine, deployment: string): Promise<void> {
  const { builder, database, clock, secrets, regions } = machine;
  await shownStep(
    ctx,
    machine,
    { deployment, name: "build", isOnce: true, retry: BUILD_RETRY, describe: describeBuild },
    async ({ signal, idempotencyKey: key }): Promise<Built> => {
      const row = await database.read
        .selectFrom("deployment")
        .innerJoin("environment", "environment.id", "deployment.environmentId")
        .select(["deployment.sourceDigest", "deployment.source", "deployment.variables"])
        .select(["deployment.trigger", "environment.id as environment", "environment.name"])
        .select("environment.projectId")
        .where("deployment.id", "=", deployment)
        .executeTakeFirstOrThrow();
      const { folder } = JSON.parse(row.source) as DeploymentSource;
      const variables = readVariables(secrets, row.variables, row.environment);
      const links = await linksFor(database.read, row.environment);
      const built = await builder.build(
        {
          deployment,
          project: row.projectId,
          source: row.sourceDigest ?? "",
          key,
          isFresh: row.trigger === "redeploy",
          variables,
          links: links.filter(([name, url]) => variables[name] === url).map(([name]) => name),
          priority: row.name === PRODUCTION ? "production" : "preview",
          onBegin: () =>
            database.change((change) => advance(change, deployment, "queued", "building", clock.now())),
          ...(folder === undefined ? {} : { folder }),
        },
        signal,
      );
      const plan = planOf(
        built,
        regions.map(({ name }) => name),
      );
      await database.change((change) =>
        change
          .updateTable("deployment")
          .set({ plan: JSON.stringify(plan), instances: instancesOf(plan) })
          .where("id", "=", deployment)
          .execute(),
      );
      return built;
    },
  );
}

function describeBuild({ artifact, isCached, warnings }: Built): string {
  const built = `${shownFiles(artifact)}, ${artifact.digest.slice(0, SHOWN_DIGEST)}${isCached ? ", built before" : ""}`;
  return warnings === undefined ? built : `${built}. ${warnings.join(" ")}`;
}

async function advance(
  change: Parameters<typeof transition>[0],
  deployment: string,
  from: DeploymentStatus,
  to: DeploymentStatus,
  at: number,
): Promise<void> {
  const isOnItsWay = await transition(change, { deployment, from: [from], to, at });
  if (isOnItsWay) return;
  const { status } = await change
    .selectFrom("deployment")
    .select("status")
    .where("id", "=", deployment)
    .executeTakeFirstOrThrow();
  // A step that is executed again finds what came of its first execution.
  const isOver = status === "cancelled" || status === "superseded" || status === "failed";
  if (isOver) throw new TerminalError(`${deployment} is ${status}.`, { code: "ended", status: 409 });
}

/** Where it goes, and whether it can start while the live version runs. */
async function placeOf({ database, regions, baseDomain }: Machine, deployment: string) {
  const row = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["environment.id", "environment.label", "environment.liveId", "deployment.plan"])
    .where("deployment.id", "=", deployment)
    .executeTakeFirstOrThrow();
  const { liveId } = row;
  const plan = parsePlan(row.plan);
  return {
    environment: row.id,
    host: `${row.label}.${baseDomain}`,
    artifact: plan?.artifact ?? "",
    isBeside: liveId === null || !(await hasToEndFirst(regions, liveId, plan)),
  };
}

function superseded(deployment: string): TerminalError {
  return new TerminalError(
    `A newer deployment has been live already, so ${deployment} was not sent any visitors.`,
    {
      code: "superseded_by_newer",
      status: 409,
    },
  );
}
