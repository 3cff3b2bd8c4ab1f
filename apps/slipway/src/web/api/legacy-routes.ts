/** The legacy routes from Slipway's first release. Existing clients depend on their format. */

import { z } from "zod";

import type { ActivationResult } from "../../database/activate-deployment.ts";
import { DEPLOYING_STATUSES } from "../../model/deployment-status.ts";
import { toDnsLabel } from "../../model/dns-label.ts";
import { PRODUCTION } from "../../model/environment-names.ts";
import { describeDeployFailure } from "../../model/failure-codes.ts";
import { RefusedError } from "../../operations/dependencies.ts";
import type { DeploymentView, EnvironmentView, ProjectView } from "../../operations/views.ts";
import type { ApiCaller } from "./access.ts";
import type { IgnoredInputListener } from "./ignored-input.ts";
import { ApiError } from "./problem-details.ts";
import { readRouteInput } from "./read-input.ts";
import type { ApiBackend } from "./route.ts";
import { requireHostExec } from "./token-scope-checks.ts";

/** Clients may send null or "" for a field that they do not use. */
const optionalText = z.string().nullish();
const deployBody = z.object({ directory: z.string().optional(), environment: optionalText });
const rollBackBody = z.object({
  app: z.string().optional(),
  environment: optionalText,
  from: optionalText,
  to: optionalText,
});

export const SLIPWAY_LEGACY_ROUTES = [
  { method: "GET", path: "/status", role: "read", scope: "list", handle: readStatus },
  { method: "POST", path: "/deploy", role: "admin", scope: "server", handle: deploy },
  { method: "POST", path: "/rollback", role: "deploy", scope: "body", handle: rollBack },
] as const;

export async function toLegacyResponse(result: Promise<object>): Promise<Response> {
  try {
    return json(200, await result);
  } catch (error) {
    const isDenied = error instanceof RefusedError && error.code === "project_denied";
    const status = error instanceof ApiError ? error.status : isDenied ? 403 : 422;
    const { message, lines } = describeDeployFailure(error);
    return json(status, { error: message, ...(lines.length > 0 ? { lastLines: lines } : {}) });
  }
}

async function readStatus(product: ApiBackend, { scope }: ApiCaller): Promise<object> {
  const projects = await product.views.within(scope).projects();
  const deployments = await product.views.within(scope).deployments();
  const apps = projects.flatMap((project) =>
    project.environments.map((environment) => appStatus(product, project, environment)),
  );
  const live = new Set(projects.flatMap(({ environments }) => environments.map((each) => each.live)));
  return {
    apps: await Promise.all(apps),
    deployments: deployments.map((view) => deploymentStatus(view, live.has(view.id))).toReversed(),
  };
}

/** Responds once the deployment is live or has failed. */
async function deploy(
  product: ApiBackend,
  principal: ApiCaller,
  request: Request,
  onIgnored: IgnoredInputListener,
): Promise<object> {
  requireHostExec(principal);
  const { directory, environment } =
    (await readRouteInput({ body: deployBody }, request, onIgnored)).body ?? {};
  if (environment && toDnsLabel(environment) !== PRODUCTION)
    throw new ApiError(
      400,
      "invalid",
      "This route deploys only to production. For another environment, use POST /v1/deployments.",
    );
  if (directory === undefined)
    throw new ApiError(400, "invalid", 'A directory is required, for example {"directory": "/path/to/app"}');
  const deployment = await product.deploy({ directory, trigger: "command", actor: principal.actor });
  const workflow = await product.deployments.resume(deployment.id);
  const result = await workflow.result();
  const { project: app, number } = deployment;
  const { host } = await product.views.place(app);
  return { ...result, host, app, number, url: product.urlOf(host) };
}

async function rollBack(
  product: ApiBackend,
  { actor, scope }: ApiCaller,
  request: Request,
  onIgnored: IgnoredInputListener,
): Promise<object> {
  const { app, environment, from, to } =
    (await readRouteInput({ body: rollBackBody }, request, onIgnored)).body ?? {};
  const views = product.views.within(scope);
  for (const id of [from, to]) if (id) await views.requireDeployment(id);
  const { environmentId, host } = await views.place(app, environment || undefined);
  const activation = await product.environments.rollBack(environmentId, {
    actor,
    ...(from && { from }),
    ...(to && { to }),
  });
  return { host, url: product.urlOf(host), ...toOutcome(activation), warning: activation.warning };
}

async function appStatus(
  product: ApiBackend,
  { name: app }: ProjectView,
  { id, name: environment, hosts, live, notes, outdatedVariables, schedules }: EnvironmentView,
): Promise<object> {
  const detail = live === undefined ? undefined : await product.views.deployment(live);
  const history = await product.views.history(id);
  const domains = await product.domains.list(id);
  return {
    app,
    environment,
    url: product.urlOf(hosts[0] ?? ""),
    live: live ?? null,
    ...(notes === undefined ? {} : { notes }),
    ...(domains.length === 0 ? {} : { domains }),
    regions: (detail?.instances ?? []).map((instance) => ({ ...instance, isLive: true })),
    ...(detail?.workers === undefined ? {} : { workers: detail.workers }),
    outdatedVariables,
    schedules,
    history: history
      .map(({ routeVersion: version, kind, fromId, toId: to, at }) => ({
        version,
        kind: kind === "rollback" ? "roll back" : kind,
        from: fromId ?? undefined,
        to,
        at,
      }))
      .toReversed(),
  };
}

function deploymentStatus(view: DeploymentView, isLive: boolean): object {
  const { id: deployment, project: app, environment, number, createdAt, source, failure } = view;
  return {
    deployment,
    app,
    environment,
    ...(source.kind === "directory" ? { directory: source.directory } : {}),
    number,
    createdAt,
    status: statusLabel(view, isLive),
    ...(view.queuedBehind === undefined ? {} : { queuedBehind: view.queuedBehind }),
    ...(failure === undefined ? {} : { reason: failure.message }),
  };
}

function statusLabel({ status, liveAt }: DeploymentView, isLive: boolean): string {
  if (liveAt !== undefined && status !== "stopped") return isLive ? "live" : "replaced";
  return DEPLOYING_STATUSES.includes(status) ? "open" : status;
}

function toOutcome({ outcome, from, to, routeVersion: version }: ActivationResult): object {
  return outcome === "switch"
    ? { kind: "switched", made: { version, kind: "roll back", from, to } }
    : { kind: "unchanged" };
}

function json(status: number, body: unknown): Response {
  return new Response(`${JSON.stringify(body, null, 2)}\n`, {
    status,
    headers: { "Content-Type": "application/json", "X-Content-Type-Options": "nosniff" },
  });
}
