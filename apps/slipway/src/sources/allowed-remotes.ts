/**
 * Decides where submodules and Git LFS files may come from. A pull request can edit `.gitmodules` and `.lfsconfig`, so a URL in
 * those files only selects one of the allowed addresses. It is never requested itself.
 */

import { posix } from "node:path";

import type { GitHost } from "../model/interfaces/git-host.ts";
import type { GitRemote } from "./remote-git.ts";

const URL_LENGTH_MAX = 2_000;

export class AllowedRemotes {
  readonly connected: GitRemote;
  readonly #all: readonly GitRemote[];

  /** `listed` has the format of `GitLink.allowedRepositories`. Only repositories on the connection's server get its token. */
  constructor(connected: GitHost["remote"], listed: readonly string[]) {
    const { origin } = new URL(connected.url);
    const others = listed.map((url) => ({
      url: `${url}.git`,
      ...(new URL(url).origin === origin && { authorization: connected.authorization }),
    }));
    this.connected = connected;
    this.#all = [connected, ...others];
  }

  /** Returns the allowed repository at a location. An SSH URL has neither the port nor the path prefix of the web server. */
  find(location: URL): GitRemote | undefined {
    const path = repositoryPath(location);
    const isWeb = isHttpUrl(location);
    const host = (url: URL): string =>
      (isWeb ? url.host : url.hostname).toLowerCase().replace(/^(?:www|ssh|altssh)\./, "");
    const onHost = this.#all.filter(({ url }) => host(new URL(url)) === host(location));
    return (
      onHost.find(({ url }) => repositoryPath(new URL(url)) === path) ??
      onHost.find(({ url }) => !isWeb && repositoryPath(new URL(url)).endsWith(path))
    );
  }

  /** Returns the allowed Git LFS server at a location. It belongs to a repository, or is listed with its own URL. */
  findLfsServer(location: URL): GitRemote | undefined {
    const repository = new URL(location);
    repository.pathname = location.pathname.replace(/\/info\/lfs\/*$/, "");
    const remote = this.find(repository);
    if (remote === undefined) return undefined;
    const isSeparate =
      remote !== this.connected &&
      isHttpUrl(location) &&
      !/(?:\.git|\/info\/lfs)\/*$/.test(location.pathname);
    return isSeparate ? { ...remote, url: remote.url.replace(/\.git$/, "") } : lfsServerOf(remote);
  }
}

export function lfsServerOf(repository: GitRemote): GitRemote {
  return { ...repository, url: `${repository.url}/info/lfs` };
}

/** Resolves a URL as Git does in a clone of `parent`. Returns undefined for local paths and other transports. */
export function resolveGitUrl(text: string, parent: GitRemote): URL | undefined {
  if (text.length > URL_LENGTH_MAX) return undefined;
  if (/^\.\.?\//.test(text)) {
    const url = new URL(parent.url);
    url.pathname = posix.join(url.pathname, text);
    return url;
  }
  const isScpStyle = /^(?:[\w.-]+@)?[\w.-]+:(?!:|\/\/)/.test(text);
  const url = URL.parse(isScpStyle ? `ssh://${text.replace(/:\/?/, "/")}` : text.replace(/^git\+/, ""));
  return url !== null && /^(?:https?|ssh|git):$/.test(url.protocol) && url.host !== "" ? url : undefined;
}

/** Returns the URL with which an administrator would list a location. It has no credentials and no query. */
export function listedUrlOf(location: URL): string {
  const origin = isHttpUrl(location) ? location.origin : `https://${location.hostname}`;
  return origin + location.pathname.replace(/\/+$/, "").replace(/(?:\.git)?(?:\/info\/lfs)?$/, "");
}

/** Returns whether a URL is part of the repository, or the separate server, that a Git LFS server's URL names. */
export function isWithinRepository(url: URL, lfsServer: GitRemote): boolean {
  const [own, target] = [listedUrlOf(new URL(lfsServer.url)).toLowerCase(), url.href.toLowerCase()];
  return target.startsWith(`${own}/`) || target.startsWith(`${own}.git/`);
}

export function isHttpUrl({ protocol }: URL): boolean {
  return protocol === "https:" || protocol === "http:";
}

/** The providers ignore the case of a repository's path. */
function repositoryPath({ pathname }: URL): string {
  return pathname
    .toLowerCase()
    .replace(/\/+$/, "")
    .replace(/\.git$/, "");
}
