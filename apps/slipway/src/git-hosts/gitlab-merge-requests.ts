// Finds the head pipelines of GitLab's merge requests. "Pipelines must succeed" reads no other pipeline.

import type { MergeCheck, PullRequest } from "../model/interfaces/git-host.ts";
import type { ApiClient, ApiQuery } from "./api-client.ts";
import { commitField, field, idField, listItems, textField } from "./json-fields.ts";
import { PAGE_SIZE } from "./provider-api.ts";

/** The list of merge requests omits their pipelines, so each costs a request. These limits keep a sync short. */
const RECENT_MAX = 10;
const ROUND_ROBIN_MAX = 5;

type Pipeline = Required<Omit<MergeCheck, "pull">>;

interface MergeRequestState {
  readonly isClosed: boolean;
  readonly head: Pipeline | undefined;
}

export class GitLabMergeRequests {
  readonly #client: ApiClient;
  readonly #root: string;
  /** The number after which the round-robin continues. */
  #cursor = 0;

  constructor(client: ApiClient, root: string) {
    this.#client = client;
    this.#root = root;
  }

  query(number: number): ApiQuery<MergeRequestState> {
    return {
      path: `${this.#root}/merge_requests/${number}`,
      parse: (json) => {
        const head = field(json, "head_pipeline") ?? undefined;
        return {
          // The state is "locked" during a merge, and returns to "opened" if the merge fails.
          isClosed: ["closed", "merged"].includes(textField(json, "state")),
          head: head === undefined ? undefined : parsePipeline(head),
        };
      },
    };
  }

  mergeBase(one: string, other: string, signal: AbortSignal): Promise<string | undefined> {
    const path = `${this.#root}/repository/merge_base?refs[]=${one}&refs[]=${other}`;
    return this.#client.find({ path, parse: (json) => commitField(json, "id") }, [400, 404], signal);
  }

  /** Omits forks, whose pipelines belong to another project. */
  async headPipelines(pulls: readonly PullRequest[], signal: AbortSignal): Promise<readonly MergeCheck[]> {
    const selected = await this.#select(
      pulls.filter(({ isFork }) => !isFork),
      signal,
    );
    const checks = await Promise.all(selected.map((pull) => this.#headPipeline(pull, signal)));
    return checks.filter((check) => check !== undefined);
  }

  /** Selects the merge requests whose pipelines have changed most recently, and some of the others in round-robin order. */
  async #select(pulls: readonly PullRequest[], signal: AbortSignal): Promise<readonly PullRequest[]> {
    if (pulls.length <= RECENT_MAX + ROUND_ROBIN_MAX) return pulls;
    const query = {
      path: `${this.#root}/pipelines?order_by=updated_at&sort=desc&per_page=${PAGE_SIZE}`,
      parse: (json: unknown) => listItems(json).map((each) => textField(each, "ref")),
    };
    // GitLab returns 403 if the project's pipelines are disabled.
    const refs = (await this.#client.find(query, [403], signal)) ?? [];
    const changed = refs.flatMap((ref) =>
      pulls.filter(
        ({ branch, number }) => ref === branch || ref.startsWith(`refs/merge-requests/${number}/`),
      ),
    );
    const recent = [...new Set(changed)].slice(0, RECENT_MAX);
    const others = pulls.filter((pull) => !recent.includes(pull));
    const later = others.filter(({ number }) => number > this.#cursor);
    const next = [...new Set([...later, ...others])].slice(0, ROUND_ROBIN_MAX);
    this.#cursor = next.at(-1)?.number ?? 0;
    return [...recent, ...next];
  }

  /** Until a new commit has a pipeline, GitLab reports that of an earlier commit, which the merge check does not accept. */
  async #headPipeline(pull: PullRequest, signal: AbortSignal): Promise<MergeCheck | undefined> {
    const head = (await this.#client.find(this.query(pull.number), [404], signal))?.head;
    if (head === undefined) return undefined;
    // A merged results pipeline runs on a temporary merge of the source and the target branch.
    const isCurrent =
      head.commit === pull.commit ||
      (head.branch === `refs/merge-requests/${pull.number}/merge` &&
        (await this.mergeBase(head.commit, pull.commit, signal)) === pull.commit);
    return isCurrent ? { pull, ...head } : undefined;
  }
}

function parsePipeline(json: unknown): Pipeline {
  return { pipeline: idField(json, "id"), commit: commitField(json, "sha"), branch: textField(json, "ref") };
}
