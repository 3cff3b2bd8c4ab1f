import { z } from "zod";

import { parseSettings, settingsIn } from "../../model/app-settings.ts";
import { imageText, readImageName } from "../../model/image-name.ts";
import { includesRole } from "../../model/roles.ts";
import type { Scope } from "../../model/scope.ts";
import { RefusedError } from "../../operations/core.ts";
import type { BegunDeployment, NewDeployment } from "../../operations/deployments.ts";
import type { DeploymentDetail } from "../../operations/views.ts";
import { count, limit, name, reason, statuses } from "./fields.ts";
import { ApiError } from "./problem.ts";
import type { Product } from "./product.ts";
import { requireHostAccess, requireUnlimited } from "./route-scope.ts";
import { route, type ApiRequest, type Route } from "./route.ts";

const place = {
  project: name.exactOptional().describe("Default: what the application calls itself."),
  environment: name.exactOptional().describe('Default: "production".'),
};

const newDeployment = z.union([
  z.strictObject({
    directory: z.string().min(1).describe("Folder of the machine that Slipway runs on, as an absolute path."),
    ...place,
  }),
  z.strictObject({
    upload: z.string().min(1).describe("What `POST /v1/uploads` has answered. It may still be on its way."),
    name: z.string().min(1).describe("What the application calls itself."),
    origin: z.string().min(1).describe("Where it comes from, for people."),
    folder: z.string().min(1).exactOptional().describe("The application's folder in the source."),
    ...place,
  }),
  z.strictObject({
    image: z.string().min(1).describe("With a digest, or with a tag, which is looked up once."),
    settings: z
      .record(z.string(), z.unknown())
      .exactOptional()
      .describe("For the image: what a slipway.json would have."),
    ...place,
  }),
]);

const NOT_YOUR_FOLDERS =
  "Only an administrator may deploy a folder of Slipway's own machine. Upload the source, or push it with Git.";

const intent = z.strictObject({ reason: reason.exactOptional() });

/** Routes for deployments. */
export function deploymentRoutes(product: Product): readonly Route[] {
  return [...beginRoutes(product), ...actionRoutes(product)];
}

async function detailOf({ views }: Product, id: string, scope: Scope): Promise<DeploymentDetail> {
  const detail = await views.within(scope).deployment(id);
  if (detail === undefined) throw new RefusedError("not_found", `There is no deployment ${id}.`);
  return detail;
}

/** Responds as soon as the deployment is recorded. A later failure shows up in its status. */
async function answerBegun(
  product: Product,
  scope: Scope,
  deployment: BegunDeployment,
): Promise<DeploymentDetail> {
  if (!deployment.isOld) product.deployments.resume(deployment.id).catch(() => undefined);
  return detailOf(product, deployment.id, scope);
}

/** `ownHost` is the host at which the caller reaches Slipway, and therefore Slipway's registry. */
function imageSource(
  text: string,
  given: Readonly<Record<string, unknown>> = {},
  ownHost: string,
): Pick<NewDeployment, "name" | "origin" | "source"> {
  const named = readImageName(text);
  const settings = settingsIn(JSON.stringify(given));
  const { registry, repository } = named;
  const plain = (host: string): string => host.replace(/^localhost\b/, "127.0.0.1");
  const isOwn = plain(registry) === plain(ownHost) && !repository.includes("/");
  const image = imageText(isOwn ? { ...named, registry: undefined } : named);
  return {
    name: parseSettings(JSON.stringify(settings)).build.name ?? repository.replace(/.*\//, ""),
    origin: isOwn ? `docker push to ${repository}` : `${registry}/${repository}`,
    source: { kind: "image", image, ...(Object.keys(settings).length === 0 ? {} : { settings }) },
  };
}

function keyIn(headers: Headers): { readonly clientKey?: string } {
  const clientKey = headers.get("idempotency-key");
  return clientKey === null ? {} : { clientKey };
}

async function deploy(
  product: Product,
  request: ApiRequest<unknown, unknown, z.output<typeof newDeployment>>,
): Promise<DeploymentDetail> {
  const { deployments, uploads } = product;
  const { body, actor, role, scope, headers, origin } = request;
  const by = { ...keyIn(headers), actor, scope, trigger: "api" };
  if ("image" in body) {
    const { image, settings, ...wanted } = body;
    const from = imageSource(image, settings, new URL(origin).host);
    return answerBegun(product, scope, await deployments.create({ ...wanted, ...by, ...from }));
  }
  requireHostAccess(request);
  if ("upload" in body) {
    const { upload, folder, ...wanted } = body;
    await uploads.require(upload, request);
    const source = { kind: "upload", upload, ...(folder === undefined ? {} : { folder }) } as const;
    return answerBegun(product, scope, await deployments.create({ ...wanted, ...by, source }));
  }
  // This could publish any file that Slipway can read, so it requires the admin role.
  if (!includesRole(role, "admin")) throw new ApiError(403, "role_missing", NOT_YOUR_FOLDERS);
  requireUnlimited(request, "Deploying a folder of Slipway's own machine can expose any project");
  return answerBegun(product, scope, await product.deploy({ ...body, ...by }));
}

function beginRoutes(product: Product): readonly Route[] {
  const { views, deployments } = product;
  return [
    route({
      method: "GET",
      path: "/v1/deployments",
      summary: "Deployments, newest first.",
      role: "read",
      scope: "list",
      query: z.strictObject({
        project: name.exactOptional(),
        environment: name.exactOptional(),
        status: statuses.exactOptional().describe("One or several, with commas between them."),
        before: count.exactOptional().describe("For the next page: `createdAt` of the last one."),
        limit: limit.exactOptional(),
      }),
      handle: async ({ query, scope }) => ({ deployments: await views.within(scope).deployments(query) }),
    }),
    route({
      method: "POST",
      path: "/v1/deployments",
      summary: "Deploys an application. The answer comes at once; `GET /v1/events` tells how it goes on.",
      role: "deploy",
      scope: "body",
      body: newDeployment,
      status: 202,
      handle: (request) => deploy(product, request),
    }),
    route({
      method: "GET",
      path: "/v1/deployments/{deployment}",
      summary: "A deployment with its steps, its instances, and what can be done with it.",
      role: "read",
      scope: "deployment",
      handle: ({ params, scope }) => detailOf(product, params.deployment, scope),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/redeploy",
      summary: "Deploys its source once more, with today's variables.",
      role: "deploy",
      scope: "deployment",
      body: z.strictObject({ environment: name.exactOptional().describe("Default: the same one.") }),
      status: 202,
      handle: async (request) => {
        const { params, body, actor, scope, headers } = request;
        const { source } = await detailOf(product, params.deployment, scope);
        if (source.kind !== "image") requireHostAccess(request);
        const options = { ...body, ...keyIn(headers), scope };
        return answerBegun(product, scope, await deployments.redeploy(params.deployment, actor, options));
      },
    }),
  ];
}

function actionRoutes({ deployments, environments }: Product): readonly Route[] {
  return [
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/cancel",
      summary: "Cancels a deployment in flight, or the rollback, promotion or restart that is starting it.",
      role: "deploy",
      scope: "deployment",
      handle: ({ params, actor }) => deployments.cancel(params.deployment, actor),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/promote",
      summary:
        "Leads the visitors of its environment to a deployment. If it has stopped, it is started first.",
      role: "deploy",
      scope: "deployment",
      body: intent,
      handle: ({ params, body, actor }) => environments.promote(params.deployment, { ...body, actor }),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/stop",
      summary: "Stops a deployment. It can be started again.",
      role: "deploy",
      scope: "deployment",
      handle: ({ params, actor }) => environments.stopDeployment(params.deployment, actor),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/wake",
      summary: "Starts a live deployment again that has stopped.",
      role: "deploy",
      scope: "deployment",
      handle: ({ params, actor }) => environments.wakeDeployment(params.deployment, { actor }),
    }),
  ];
}
