// GitHub's merge queues. Each entry is a temporary branch whose commit needs the same required checks as the pull request.

import type { MergeCheck, PullRequest } from "../model/interfaces/git-host.ts";
import type { ApiClient } from "./api-client.ts";
import { commitField, listItems, textField } from "./json-fields.ts";

/** GitHub generates these names. Its REST API and its webhooks have no other field that identifies an entry's pull request. */
const QUEUE_REF = /^refs\/heads\/(gh-readonly-queue\/(.+)\/pr-(\d+)-[0-9a-f]+)$/;

export async function readMergeQueues(
  client: ApiClient,
  root: string,
  readPulls: () => Promise<readonly PullRequest[]>,
  signal: AbortSignal,
): Promise<readonly MergeCheck[]> {
  const query = {
    path: `${root}/git/matching-refs/heads/gh-readonly-queue/`,
    parse: (json: unknown) =>
      listItems(json).map((each) => ({
        ref: textField(each, "ref"),
        commit: commitField(each, "object.sha"),
      })),
  };
  // An empty repository returns 409.
  const entries = (await client.find(query, [404, 409], signal)) ?? [];
  const pulls = entries.length === 0 ? [] : await readPulls();
  return entries.flatMap(({ ref, commit }) => {
    const [, branch = "", base, number] = QUEUE_REF.exec(ref) ?? [];
    const pull = pulls.find((each) => String(each.number) === number && each.baseBranch === base);
    // The head of a pull request has a result of its own, which another result must not replace.
    return pull === undefined || pulls.some((each) => each.commit === commit) ? [] : { pull, commit, branch };
  });
}
