import { z } from "zod";

import { PRODUCTION } from "../../model/environment-names.ts";
import { GIT_PREVIEW_MODES } from "../../model/git-connection.ts";
import { GIT_PROVIDERS } from "../../model/interfaces/git-host.ts";
import { ApiError } from "./problem-details.ts";
import { readRouteBytes } from "./read-input.ts";
import {
  apiRoute,
  nameSchema,
  reasonSchema,
  resolveEnvironmentId,
  type ApiBackend,
  type ApiRoute,
} from "./route.ts";
import { requireSourceBuilds } from "./token-scope-checks.ts";

const TEXT_CHARACTERS_MAX = 2_000;
const WATCHED_PATHS_MAX = 100;
const ALLOWED_REPOSITORIES_MAX = 100;

const text = z.string().max(TEXT_CHARACTERS_MAX);

const baseUrl = text.transform((value, context) => {
  const url = URL.parse(value);
  if (url === null || !/^https?:$/.test(url.protocol) || url.href !== url.origin + url.pathname)
    context.addIssue('Expected a URL such as "https://slipway.example", without credentials or a query.');
  return url?.href.replace(/\/$/, "") ?? "";
});

const connectRequest = z.strictObject({
  url: text.describe("The repository's web URL."),
  provider: z
    .enum(GIT_PROVIDERS)
    .exactOptional()
    .describe("Required for a new repository, except on github.com and gitlab.com."),
  apiUrl: text.exactOptional().describe("The root of the provider's REST API. Default: derived from `url`."),
  token: text
    .regex(/^[!-~]+$/, "Expected one line of ASCII characters without spaces.")
    .exactOptional()
    .describe("The provider's access token. Default: the token that is stored for the same URL and API URL."),
  branch: nameSchema
    .exactOptional()
    .describe("The production branch. Default: the repository's default branch."),
  folder: text.exactOptional().describe("The application's directory. An empty string selects the root."),
  watch: z
    .array(text)
    .max(WATCHED_PATHS_MAX)
    .exactOptional()
    .describe("The paths whose changes deploy. An empty list selects all."),
  previews: z
    .enum(GIT_PREVIEW_MODES)
    .exactOptional()
    .describe('Default: "isolated" with build Jobs, and otherwise "off".'),
  allowedRepositories: z
    .array(text)
    .max(ALLOWED_REPOSITORIES_MAX)
    .exactOptional()
    .describe(
      "The URLs of other repositories that may provide submodules and Git LFS files. Adding one requires `token`.",
    ),
  slipwayUrl: baseUrl
    .exactOptional()
    .describe("Slipway's address in the webhook URL and in links. Default: this request's address."),
  variables: z
    .string()
    .exactOptional()
    .describe(
      "The contents of a `.env` file. Its variables become secrets of production before a commit deploys.",
    ),
});

function gitPauseRoutes({ views, gitPauses }: ApiBackend): readonly ApiRoute[] {
  return [
    apiRoute("POST", "/v1/projects/{project}/git/pause", {
      summary: "Pauses automatic deployments to production. Previews and manual deployments continue.",
      role: "deploy",
      scope: "project",
      body: z.strictObject({ reason: reasonSchema }),
      handle: async ({ params, body, actor, scope }) => {
        const production = await resolveEnvironmentId(views, { ...params, environment: PRODUCTION }, scope);
        return gitPauses.pause(production, { ...body, actor });
      },
    }),
    apiRoute("POST", "/v1/projects/{project}/git/resume", {
      summary: "Resumes automatic deployments. If the pause held commits, the newest one deploys.",
      role: "deploy",
      scope: "project",
      handle: async ({ params, actor, scope }) => {
        const production = await resolveEnvironmentId(views, { ...params, environment: PRODUCTION }, scope);
        return gitPauses.resume(production, actor);
      },
    }),
  ];
}

export function gitConnectionRoutes(product: ApiBackend): readonly ApiRoute[] {
  const { git } = product;
  return [
    apiRoute("PUT", "/v1/projects/{project}/git", {
      summary:
        "Connects a repository, or changes the given settings. Creates the project if needed, and returns the webhook's URL and secret.",
      role: "admin",
      scope: "project",
      body: connectRequest,
      handle: (request) => {
        requireSourceBuilds(request);
        const { params, body, actor, scope, hasBuildJobs = false, origin, headers } = request;
        // A proxy may have terminated TLS.
        const isSecure = ["origin", "x-forwarded-proto"].some(
          (name) => headers.get(name)?.startsWith("https") === true,
        );
        const slipwayUrl = isSecure ? origin.replace(/^http:/, "https:") : origin;
        return git.connect(params.project, body, { actor, scope, hasBuildJobs, slipwayUrl });
      },
    }),
    apiRoute("DELETE", "/v1/projects/{project}/git", {
      summary: "Disconnects the project's repository. Its environments remain.",
      role: "admin",
      scope: "project",
      handle: ({ params, actor }) => git.disconnect(params.project, actor),
    }),
    ...gitPauseRoutes(product),
    apiRoute("POST", "/v1/hooks/{connection}", {
      summary:
        "Receives a Git host's webhook, which the connection's secret authenticates, and checks the repository for changes.",
      role: "none",
      scope: "none",
      acceptsAnyHost: true,
      body: "bytes",
      status: 202,
      handle: async ({ params: { connection }, headers, bytes }) => {
        if (await git.deliver({ connection, headers, readBody: () => readRouteBytes(headers, bytes) }))
          return {};
        throw new ApiError(401, "wrong_secret", "The webhook's secret is wrong or missing.", {
          hint: "To see the secret, repeat: slipway git connect",
        });
      },
    }),
  ];
}
