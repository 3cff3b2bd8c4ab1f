/** Links to pages at a Git host. */
import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { PullRequestView } from "../../../model/git-connection.ts";

type GitHostLinkProps = { readonly url: string; readonly text?: string };

/** The URL can come from the provider's response, so only an HTTP or HTTPS URL becomes a link. */
export function GitHostLink({ url, text = url }: GitHostLinkProps): JSX.Element {
  const label = <SafeText>{text}</SafeText>;
  if (!/^https?:\/\//i.test(url)) return label;
  return (
    <a href={url} target="_blank" rel="noreferrer">
      {label}
    </a>
  );
}

export function PullRequestNotice({
  pull,
}: {
  readonly pull: PullRequestView | undefined;
}): JSX.Element | null {
  if (pull === undefined) return null;
  return (
    <p class="notice pull-request">
      <GitHostLink url={pull.url} text={`Pull request #${pull.number}`} />: <SafeText>{pull.title}</SafeText>
      <small>
        Branch <SafeText>{pull.branch}</SafeText>. This preview is deleted after the pull request is closed.
      </small>
    </p>
  );
}
