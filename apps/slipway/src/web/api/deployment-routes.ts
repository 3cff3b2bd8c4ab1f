import { z } from "zod";

import { parseSettings } from "../../model/app-settings.ts";
import { imageText, readImageName } from "../../model/image-name.ts";
import { includesRole } from "../../model/roles.ts";
import { RefusedError } from "../../operations/core.ts";
import type { BegunDeployment, NewDeployment } from "../../operations/deployments.ts";
import type { DeploymentDetail } from "../../operations/views.ts";
import { count, limit, name, reason, statuses } from "./fields.ts";
import { ApiError } from "./problem.ts";
import type { Product } from "./product.ts";
import { route, type Route } from "./route.ts";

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

/** Routes of deployments. */
export function deploymentRoutes(product: Product): readonly Route[] {
  return [...beginRoutes(product), ...actionRoutes(product)];
}

async function detailOf({ views }: Product, id: string): Promise<DeploymentDetail> {
  const detail = await views.deployment(id);
  if (detail === undefined) throw new RefusedError("not_found", `There is no deployment ${id}.`);
  return detail;
}

/** Answers as soon as it is recorded. Its failure is in its status. */
async function answerBegun(product: Product, deployment: BegunDeployment): Promise<DeploymentDetail> {
  if (!deployment.isOld) product.deployments.resume(deployment.id).catch(() => undefined);
  return detailOf(product, deployment.id);
}

/** `ownHost`: where the caller reaches Slipway, and so its registry. */
function imageSource(
  text: string,
  settings: Readonly<Record<string, unknown>> = {},
  ownHost: string,
): Pick<NewDeployment, "name" | "origin" | "source"> {
  const named = readImageName(text);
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

function beginRoutes(product: Product): readonly Route[] {
  const { views, deployments, uploads } = product;
  return [
    route({
      method: "GET",
      path: "/v1/deployments",
      summary: "Deployments, newest first.",
      role: "read",
      query: z.strictObject({
        project: name.exactOptional(),
        environment: name.exactOptional(),
        status: statuses.exactOptional().describe("One or several, with commas between them."),
        before: count.exactOptional().describe("For the next page: `createdAt` of the last one."),
        limit: limit.exactOptional(),
      }),
      handle: async ({ query }) => ({ deployments: await views.deployments(query) }),
    }),
    route({
      method: "POST",
      path: "/v1/deployments",
      summary: "Deploys an application. The answer comes at once; `GET /v1/events` tells how it goes on.",
      role: "deploy",
      body: newDeployment,
      status: 202,
      handle: async ({ body, actor, role, headers, origin }) => {
        const by = { ...keyIn(headers), actor, trigger: "api" };
        if ("image" in body) {
          const { image, settings, ...wanted } = body;
          const from = imageSource(image, settings, new URL(origin).host);
          return answerBegun(product, await deployments.create({ ...wanted, ...by, ...from }));
        }
        if ("upload" in body) {
          const { upload, folder, ...wanted } = body;
          await uploads.require(upload);
          const source = { kind: "upload", upload, ...(folder === undefined ? {} : { folder }) } as const;
          return answerBegun(product, await deployments.create({ ...wanted, ...by, source }));
        }
        // Everything that Slipway can read could be published like this.
        if (!includesRole(role, "admin")) throw new ApiError(403, "role_missing", NOT_YOUR_FOLDERS);
        return answerBegun(product, await product.deploy({ ...body, ...by }));
      },
    }),
    route({
      method: "GET",
      path: "/v1/deployments/{deployment}",
      summary: "A deployment with its steps, its instances, and what can be done with it.",
      role: "read",
      handle: ({ params }) => detailOf(product, params.deployment),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/redeploy",
      summary: "Deploys its source once more, with today's variables.",
      role: "deploy",
      body: z.strictObject({ environment: name.exactOptional().describe("Default: the same one.") }),
      status: 202,
      handle: async ({ params, body, actor, headers }) => {
        const options = { ...body, ...keyIn(headers) };
        return answerBegun(product, await deployments.redeploy(params.deployment, actor, options));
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
      handle: ({ params, actor }) => deployments.cancel(params.deployment, actor),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/promote",
      summary:
        "Leads the visitors of its environment to a deployment. If it has stopped, it is started first.",
      role: "deploy",
      body: intent,
      handle: ({ params, body, actor }) => environments.promote(params.deployment, { ...body, actor }),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/stop",
      summary: "Stops a deployment. It can be started again.",
      role: "deploy",
      handle: ({ params, actor }) => environments.stopDeployment(params.deployment, actor),
    }),
    route({
      method: "POST",
      path: "/v1/deployments/{deployment}/wake",
      summary: "Starts a live deployment again that has stopped.",
      role: "deploy",
      handle: ({ params, actor }) => environments.wakeDeployment(params.deployment, { actor }),
    }),
  ];
}
