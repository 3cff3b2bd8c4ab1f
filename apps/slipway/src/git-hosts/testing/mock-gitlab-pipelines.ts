// The pipelines of the GitLab mock. A commit status is a job in a pipeline, and a merge request has one head pipeline.

import type { MockPullRequest } from "./mock-git-host.ts";

export interface MockPipeline {
  readonly id: number;
  readonly sha: string;
  readonly ref: string;
  /** The head of the source branch. It differs from `sha` in a merged results pipeline. */
  readonly sourceSha: string;
  /** An archived pipeline accepts no status. */
  isArchived?: boolean;
}

interface JobFields {
  readonly stage: string;
  readonly name: string;
  readonly status: string;
  readonly description: string;
  readonly target_url?: string;
}

type Job = JobFields & { readonly pipeline_id: number; readonly sha: string; readonly ref: string };

export class MockPipelines {
  /** Oldest first. */
  readonly #pipelines: MockPipeline[] = [];
  /** The least recently written job is first. */
  #jobs: readonly Job[] = [];

  create(fields: Omit<MockPipeline, "id">): MockPipeline {
    const pipeline = { ...fields, id: this.#pipelines.length + 1 };
    this.#pipelines.push(pipeline);
    return pipeline;
  }

  /** The pipeline that a status joins. */
  match(sha: string, ref: string | undefined, id: unknown): MockPipeline | undefined {
    return this.#pipelines.findLast(
      (each) =>
        each.isArchived !== true &&
        each.sha === sha &&
        each.ref === (ref ?? each.ref) &&
        each.id === Number(id ?? each.id),
    );
  }

  /** Prefers merge request pipelines to branch pipelines. An earlier commit's pipeline remains until the head has one. */
  head({ number, branch, commit }: MockPullRequest): MockPipeline | undefined {
    const candidates = [
      ...this.#pipelines.filter(({ ref }) => ref === branch),
      ...this.#pipelines.filter(({ ref }) => ref.startsWith(`refs/merge-requests/${number}/`)),
    ];
    return candidates.findLast(({ sourceSha }) => sourceSha === commit) ?? candidates.at(-1);
  }

  /** Replaces the pipeline's job of the same name. */
  setJob({ id, sha, ref }: MockPipeline, fields: JobFields): void {
    const others = this.#jobs.filter((job) => job.pipeline_id !== id || job.name !== fields.name);
    this.#jobs = [...others, { ...fields, pipeline_id: id, sha, ref }];
  }

  jobs(sha: string): readonly Job[] {
    return this.#jobs.filter((job) => job.sha === sha);
  }

  /** Newest first. */
  list(order: string | null): readonly object[] {
    const rank = ({ id }: MockPipeline): number =>
      order === "updated_at" ? this.#jobs.findLastIndex((job) => job.pipeline_id === id) : id;
    return this.#pipelines.toSorted((a, b) => rank(b) - rank(a)).map((each) => this.describe(each));
  }

  describe({
    id,
    sha,
    ref,
  }: MockPipeline): Pick<MockPipeline, "id" | "sha" | "ref"> & { readonly status: string } {
    const states = new Set(this.#jobs.filter((job) => job.pipeline_id === id).map(({ status }) => status));
    const isRunning = states.has("pending") || states.has("running");
    const result = ["failed", "canceled"].find((each) => states.has(each)) ?? "success";
    return { id, sha, ref, status: isRunning ? "running" : result };
  }
}
