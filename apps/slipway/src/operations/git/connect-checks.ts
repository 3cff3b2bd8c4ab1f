/** Completes a request to connect a repository, and checks it at the provider. Writes nothing. */

import type { DbReader } from "../../database/database.ts";
import { listGitConnections, listGitLinks, readGitLink } from "../../database/git-connections.ts";
import { readPushFolder } from "../../database/push-folders.ts";
import { findProject } from "../../database/queries.ts";
import { openGitHost } from "../../git-hosts/open-git-host.ts";
import { parseRepositoryAddress } from "../../git-hosts/repository-address.ts";
import {
  gitSecretContext,
  type GitConnection,
  type GitConnectRequest,
  type GitLink,
} from "../../model/git-connection.ts";
import { GitHostError, type GitHost, type GitHostAddress } from "../../model/interfaces/git-host.ts";
import type { SecretCipher } from "../../model/interfaces/secret-cipher.ts";
import { normalizeRelativePath, parentSegmentCount } from "../../model/relative-paths.ts";
import type { ProjectScope } from "../../model/token-scope.ts";
import { findGitVersionProblem, GIT_INSTALL_ACTION } from "../../sources/git-version.ts";
import { RefusedError, type OperationDeps } from "../dependencies.ts";
import { checkAllowedRepositories } from "./allowed-repositories.ts";

/** The time limit of all requests to the provider. */
const CHECK_MS = 60_000;

const CHECK_HINTS: Readonly<Record<GitHostError["kind"], string>> = {
  unauthorized: "Create a new access token at the provider.",
  forbidden: "Allow the token to read the repository and its pull requests.",
  not_found: "Check the URL, and that the token has access to the repository.",
  pull_requests_unreadable:
    "Enable pull requests and allow the token to read them, or connect with --no-previews.",
  rate_limited: "Retry when the rate limit has ended, or use another account's token.",
  unreachable: "Check the URL and the API URL, and that Slipway's machine can reach the provider.",
  rejected: "Check the URL, the provider and the API URL.",
};

export interface GitConnectCaller {
  readonly actor: string;
  readonly scope?: ProjectScope;
  readonly hasBuildJobs?: boolean;
  /** The address at which the caller reached Slipway. It is the default for a new connection. */
  readonly slipwayUrl: string;
}

/** Contains no secret, because it is stored for repetitions of the request. */
export interface CheckedGitConnect {
  readonly address: GitHostAddress;
  /** The link from which the omitted settings were taken. */
  readonly earlier: GitLink | undefined;
  readonly settings: Pick<GitLink, "branch" | "folder" | "watch" | "previews" | "allowedRepositories">;
  readonly repositoryId: string;
  readonly commit: string;
}

/** Call this outside a transaction, so that a slow provider delays nothing else. */
export async function checkGitConnect(
  { database: { read }, secrets }: OperationDeps,
  project: string,
  request: GitConnectRequest,
  { scope, hasBuildJobs = false }: GitConnectCaller,
): Promise<CheckedGitConnect> {
  const gitProblem = await findGitVersionProblem();
  if (gitProblem !== undefined) throw new RefusedError("conflict", gitProblem, GIT_INSTALL_ACTION);
  const projectId = (await findProject(read, project))?.id;
  const earlier = projectId === undefined ? undefined : await readGitLink(read, projectId);
  const earlierFolder = earlier === undefined ? await readPushFolder(read, project) : earlier.folder;
  const folder = toRepositoryPath(request.folder ?? earlierFolder ?? ".");
  const paths = (request.watch ?? earlier?.watch ?? []).map(toRepositoryPath);
  const previews = request.previews ?? earlier?.previews ?? (hasBuildJobs ? "isolated" : "off");
  if (request.previews === "isolated" && !hasBuildJobs)
    throw new RefusedError(
      "invalid",
      "This server has no build Jobs, so a pull request's build could read all of Slipway's files and secrets.",
      "If you trust everyone who can push a branch, use --allow-unisolated-previews.",
    );

  const connections = await listGitConnections(read);
  const address = resolveAddress(request, connections);
  const stored = connections.find(({ url }) => url === address.url);
  await requireConnectionAccess(read, stored, earlier, request, scope);
  const allowed = checkAllowedRepositories(request, earlier?.connection === stored?.id ? earlier : undefined);
  const host = openGitHost(address, request.token ?? storedGitToken(secrets, stored, address));
  const { branch, ...found } = await readHead(host, request.branch ?? earlier?.branch, previews !== "off");
  const watch = paths.includes(".") ? [] : [...new Set(paths)].toSorted();
  return {
    address,
    earlier,
    ...found,
    settings: { branch, ...(folder !== "." && { folder }), watch, previews, ...allowed },
  };
}

/** Returns the stored token only for the exact address for which it was given. */
export function storedGitToken(
  secrets: SecretCipher,
  stored: GitConnection | undefined,
  { provider, url, apiUrl }: GitHostAddress,
): string {
  const isSameAddress = stored?.url === url && stored.apiUrl === apiUrl && stored.provider === provider;
  const token = isSameAddress ? tryOpenGitSecret(secrets, stored, "token") : undefined;
  if (token !== undefined) return token;
  throw new RefusedError(
    "invalid",
    isSameAddress
      ? "An access token is required, because the stored one cannot be decrypted with this secrets key."
      : `An access token is required, because Slipway has none for ${url} with the API at ${apiUrl}.`,
    "Enter the provider's token at the prompt, or pipe it in.",
  );
}

export function tryOpenGitSecret(
  secrets: SecretCipher,
  { id, sealedToken, sealedSecret }: GitConnection,
  value: "token" | "secret",
): string | undefined {
  try {
    return secrets.open(value === "token" ? sealedToken : sealedSecret, gitSecretContext(id, value));
  } catch {
    return undefined; // The secrets key was lost. Connecting again replaces both values.
  }
}

/**
 * If a project outside the scope uses the connection, the caller may only change the settings of a project that already uses it.
 * Otherwise, one team could read a repository with another team's token, or replace that token.
 */
export async function requireConnectionAccess(
  read: DbReader,
  stored: GitConnection | undefined,
  earlier: GitLink | undefined,
  { token, slipwayUrl }: GitConnectRequest,
  scope: ProjectScope,
): Promise<void> {
  if (stored === undefined || scope === undefined) return;
  const keepsConnection = token === undefined && (slipwayUrl ?? stored.slipwayUrl) === stored.slipwayUrl;
  if (earlier?.connection === stored.id && keepsConnection) return;
  const own = await read.selectFrom("project").select("id").where("name", "in", scope).execute();
  const links = await listGitLinks(read, stored.id);
  if (links.every(({ projectId }) => own.some(({ id }) => id === projectId))) return;
  throw new RefusedError(
    "project_denied",
    "Another project uses this repository, so this change requires a Slipway token for all of the repository's projects.",
  );
}

function toRepositoryPath(text: string): string {
  const path = normalizeRelativePath(text === "" ? "." : text);
  if (path !== undefined && parentSegmentCount(path) === 0 && !path.includes("*")) return path;
  throw new RefusedError(
    "invalid",
    `${JSON.stringify(text)} must be a path from the repository's root, such as "services/api". Patterns are not supported.`,
  );
}

/** For a connected repository, the provider and the API URL default to the stored ones. */
function resolveAddress(
  { url, provider, apiUrl }: GitConnectRequest,
  connections: readonly GitConnection[],
): GitHostAddress {
  const known = connections.find(
    (each) => (provider ?? each.provider) === each.provider && isUrlOf(each, url),
  );
  try {
    return parseRepositoryAddress({
      url,
      provider: provider ?? known?.provider,
      apiUrl: apiUrl ?? known?.apiUrl,
    });
  } catch (error) {
    throw error instanceof GitHostError ? new RefusedError("invalid", error.message) : error;
  }
}

function isUrlOf(connection: GitConnection, url: string): boolean {
  // The API URL identifies the server's path prefix. It would also replace the host of an SSH URL, which may name another server.
  const apiUrl = URL.parse(url)?.origin === new URL(connection.url).origin ? connection.apiUrl : undefined;
  try {
    return parseRepositoryAddress({ url, provider: connection.provider, apiUrl }).url === connection.url;
  } catch {
    return false; // The URL is not valid for this provider.
  }
}

async function readHead(
  host: GitHost,
  requested: string | undefined,
  hasPreviews: boolean,
): Promise<{ readonly repositoryId: string; readonly branch: string; readonly commit: string }> {
  const signal = AbortSignal.timeout(CHECK_MS);
  try {
    const { id: repositoryId, defaultBranch } = await host.repository(signal);
    const branch = requested ?? defaultBranch;
    const commit = await host.branchHead(branch, signal);
    if (commit === undefined)
      throw new RefusedError(
        "invalid",
        `The repository has no branch ${JSON.stringify(branch)}.`,
        "Push the branch first, or select another with --branch.",
      );
    // Reading pull requests needs a separate permission.
    if (hasPreviews) await host.openPullRequests(signal);
    return { repositoryId, branch, commit };
  } catch (error) {
    if (!(error instanceof GitHostError)) throw error;
    throw new RefusedError("invalid", `Nothing was changed. ${error.message}`, CHECK_HINTS[error.kind]);
  }
}
