/** The repository object on a test engine, with an in-memory provider. Its repository stands in for `RemoteCommits` too. */

import type { Servable } from "@holdfast/sdk/v1";

import type { CommitStatusRequest } from "../../../database/commit-statuses.ts";
import {
  deleteGitLink,
  readGitProblem,
  saveGitConnection,
  saveGitLink,
} from "../../../database/git-connections.ts";
import { listRecords } from "../../../database/named-records.ts";
import { deploymentsWithProject, environmentsWithProject, findProject } from "../../../database/queries.ts";
import type { GitLink, GitProblem } from "../../../model/git-connection.ts";
import type { GitHost, PullRequest } from "../../../model/interfaces/git-host.ts";
import { ensureDeployEnvironment } from "../../../operations/deploy-destinations.ts";
import type { FetchedCommit } from "../../../sources/remote-commits.ts";
import { TestSlipway } from "../../../testing/test-slipway.ts";
import { listSlipwayServices } from "../../../workflows/services.ts";
import type { SyncDeps } from "../dependencies.ts";
import { GitPolling } from "../polling.ts";
import { defineRepositoryObject } from "../repository.ts";

export const CONNECTION = "connection_1";
const REPOSITORY_URL = "https://git.invalid/acme/shop";
const POLL_MS = 60_000;

type Files = Readonly<Record<string, string>>;

class MemoryProvider implements GitHost {
  id = "1";
  readonly remote = { url: REPOSITORY_URL, authorization: "" };
  readonly branches = new Map([["trunk", "c0"]]);
  readonly states = new Map<number, "open" | "closed">();
  /** Runs before each request. It can throw, wait or change Slipway's state. */
  onRequest: (request: string) => unknown = () => undefined;
  readonly requests: string[] = [];
  readonly #files = new Map<string, Files>([["c0", { shop: "0", blog: "0", lib: "0" }]]);
  readonly #pulls: { readonly branch: string; readonly isFork: boolean; readonly base: string }[] = [];

  readonly commits: SyncDeps["commits"] = {
    branchHead: (_, branch) => this.#respond("ls-remote", () => this.branches.get(branch)),
    use: async (_, commit, work) => work(await this.#respond(`fetch ${commit}`, () => this.#fetched(commit))),
    prune: () => Promise.resolve(),
  };

  head(branch: string): string {
    return this.branches.get(branch) ?? this.head("trunk");
  }

  /** Pushes a commit that changes one top-level directory. */
  push(branch: string, path = "shop"): string {
    const commit = `c${this.#files.size}`;
    this.#files.set(commit, { ...this.#files.get(this.head(branch)), [path]: commit });
    this.branches.set(branch, commit);
    return commit;
  }

  /** Opens the next pull request, and returns its commit. */
  open(branch: string, { path = "shop", isFork = false } = {}): string {
    this.states.set(this.#pulls.push({ branch, isFork, base: this.head("trunk") }), "open");
    return this.push(branch, path);
  }

  repository(): ReturnType<GitHost["repository"]> {
    return this.#respond("repository", () => ({ id: this.id, defaultBranch: "trunk" }));
  }

  branchHead(branch: string): Promise<string | undefined> {
    return this.#respond("branch", () => this.branches.get(branch));
  }

  openPullRequests(): Promise<readonly PullRequest[]> {
    const common = { title: "A change", baseBranch: "trunk", url: REPOSITORY_URL };
    return this.#respond("pulls", () =>
      this.#pulls
        .map(({ branch, isFork }, index) => ({
          ...common,
          number: index + 1,
          branch,
          isFork,
          commit: this.head(branch),
        }))
        .filter(({ number }) => this.states.get(number) === "open"),
    );
  }

  pullRequestState(number: number): ReturnType<GitHost["pullRequestState"]> {
    return this.#respond("state", () => this.states.get(number) ?? "missing");
  }

  mergeBase({ number }: PullRequest): Promise<string | undefined> {
    return this.#respond("merge base", () => this.#pulls[number - 1]?.base);
  }

  mergeChecks(): ReturnType<GitHost["mergeChecks"]> {
    return Promise.resolve([]);
  }

  statuses(): ReturnType<GitHost["statuses"]> {
    return Promise.reject(new Error("Only a merge check needs statuses."));
  }

  isStatusPending(): Promise<boolean> {
    return Promise.reject(new Error("A sync must not read statuses."));
  }

  postStatus(): Promise<void> {
    return Promise.reject(new Error("A sync must not post statuses."));
  }

  async #respond<Value>(request: string, read: () => Value): Promise<Value> {
    this.requests.push(request);
    await this.onRequest(request);
    return read();
  }

  #fetched(commit: string): FetchedCommit {
    const files = this.#files.get(commit) ?? {};
    return {
      summary: { message: commit },
      hasDirectory: (path) => Promise.resolve(path === "." || path in files),
      pathIds: (paths) => Promise.resolve(paths.map((path) => [path, files[path] ?? null])),
      checkOut: () => Promise.resolve({}),
    };
  }
}

export class SyncHarness implements AsyncDisposable {
  readonly world: TestSlipway;
  readonly provider = new MemoryProvider();
  readonly deps: SyncDeps;
  readonly #services: readonly Servable[];

  private constructor(world: TestSlipway) {
    this.world = world;
    world.deps.uploads.find = () => Promise.resolve({ digest: "sha256:source", files: 1, bytes: 1 });
    this.deps = {
      ...world.deps,
      hosts: { get: () => Promise.resolve(this.provider) },
      commits: this.provider.commits,
      policy: { applications: "all", limitedTokens: "all" },
      started: () => Promise.resolve({ operations: world, polling: this.polling() }),
    };
    this.#services = [...listSlipwayServices(world.core.services), defineRepositoryObject(this.deps)];
  }

  /** Connects the project "shop", and waits for its first deployment. */
  static async open(link: Partial<GitLink> = {}): Promise<SyncHarness> {
    const harness = new SyncHarness(await TestSlipway.open());
    await harness.restart();
    await harness.connect(link);
    await harness.poll();
    return harness;
  }

  polling(intervalMs = POLL_MS): GitPolling {
    return new GitPolling({ ...this.deps, engine: this.world.engine }, intervalMs, (message) => {
      throw new Error(message);
    });
  }

  async restart(): Promise<void> {
    await this.world.restart(this.#services);
    await this.polling().start();
  }

  async connect(link: Partial<GitLink> = {}, project = "shop", url = REPOSITORY_URL): Promise<void> {
    const { connection = CONNECTION } = link;
    await this.deps.database.change(async (change) => {
      const { projectId } = await ensureDeployEnvironment(change, { name: project, project }, 0);
      const unused = { apiUrl: url, sealedToken: "", sealedSecret: "", slipwayUrl: "", createdAt: 0 };
      await saveGitConnection(change, {
        ...unused,
        id: connection,
        provider: "gitea",
        url,
        repositoryId: this.provider.id,
      });
      await saveGitLink(change, {
        projectId,
        connection,
        branch: "trunk",
        watch: [],
        previews: "unisolated",
        ...link,
      });
    });
    await this.polling().refresh(connection);
  }

  async disconnect(): Promise<void> {
    const projectId = await this.#projectId("shop");
    await this.deps.database.change((change) => deleteGitLink(change, projectId));
  }

  /** Lets the schedule fire, and its deployments and removals finish. */
  async poll(): Promise<void> {
    await this.world.advance("65s");
    await this.world.runMaintenance();
    await this.world.advance("10s");
  }

  /** Returns the deployments of an environment, oldest first. */
  async deployments(environment = "production", project = "shop") {
    const rows = await deploymentsWithProject(this.deps.database.read)
      .select(["deployment.id", "deployment.source", "deployment.environmentId", "environment.liveId"])
      .where("project.name", "=", project)
      .where("environment.name", "=", environment)
      .orderBy("deployment.number")
      .execute();
    return rows.map((row) => ({
      ...row,
      commit: (JSON.parse(row.source) as { commit?: string }).commit ?? "manual",
    }));
  }

  async commits(environment?: string, project?: string): Promise<readonly string[]> {
    return (await this.deployments(environment, project)).map(({ commit }) => commit);
  }

  async live(environment?: string): Promise<string | undefined> {
    return (await this.deployments(environment)).find(({ id, liveId }) => id === liveId)?.commit;
  }

  async previews(): Promise<readonly string[]> {
    const rows = await environmentsWithProject(this.deps.database.read)
      .select("environment.label")
      .where("environment.name", "!=", "production")
      .execute();
    return rows.map(({ label }) => label).toSorted();
  }

  async outcome(commit: string): Promise<CommitStatusRequest["outcome"] | undefined> {
    const records = await listRecords<CommitStatusRequest>(this.deps.database.read, "commit-status/");
    return records.find(({ value }) => value.commit === commit)?.value.outcome;
  }

  async problem(project = "shop"): Promise<GitProblem["kind"] | undefined> {
    const { read } = this.deps.database;
    const own = await readGitProblem(read, CONNECTION, `project/${await this.#projectId(project)}`);
    return ((await readGitProblem(read, CONNECTION, "sync")) ?? own)?.kind;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.world[Symbol.asyncDispose]();
  }

  async #projectId(name: string): Promise<string> {
    return (await findProject(this.deps.database.read, name))?.id ?? "";
  }
}
