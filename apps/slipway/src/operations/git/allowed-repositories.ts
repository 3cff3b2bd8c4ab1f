/** Checks the repositories from which a connected project may fetch submodules and Git LFS files. */

import type { GitConnectRequest, GitLink } from "../../model/git-connection.ts";
import { isHttpUrl, listedUrlOf } from "../../sources/allowed-remotes.ts";
import { RefusedError } from "../dependencies.ts";

/**
 * Returns the link's setting. Adding a repository requires the token, because the stored one may belong to another team, and was
 * given only for the repositories that were listed then.
 */
export function checkAllowedRepositories(
  { allowedRepositories, token }: GitConnectRequest,
  earlier: GitLink | undefined,
): Pick<GitLink, "allowedRepositories"> {
  const before = earlier?.allowedRepositories ?? [];
  const urls = [...new Set(allowedRepositories?.map(normalize) ?? before)].toSorted();
  if (token === undefined && urls.some((url) => !before.includes(url)))
    throw new RefusedError(
      "invalid",
      "An access token is required to allow another repository.",
      "Enter the provider's token at the prompt, or pipe it in.",
    );
  return urls.length === 0 ? {} : { allowedRepositories: urls };
}

/** The error does not quote the input, because any part of it could be a token. */
function normalize(text: string): string {
  const url = URL.parse(text);
  const isPlain = url !== null && isHttpUrl(url) && url.href === url.origin + url.pathname;
  if (isPlain && listedUrlOf(url) !== url.origin && !text.includes("*")) return listedUrlOf(url);
  throw new RefusedError(
    "invalid",
    "An allowed repository must be an HTTPS or HTTP URL such as https://github.com/acme/shared, without credentials, a query or patterns.",
  );
}
