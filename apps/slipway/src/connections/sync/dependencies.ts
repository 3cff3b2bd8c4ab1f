import type { SlipwayOperations } from "../../operations/operations.ts";
import type { RemoteCommits } from "../../sources/remote-commits.ts";
import type { WorkflowDeps } from "../../workflows/dependencies.ts";
import type { ConnectedHosts } from "../connected-hosts.ts";
import type { GitPolling } from "./polling.ts";

export interface SyncDeps extends Pick<
  WorkflowDeps,
  "database" | "desired" | "clock" | "builder" | "isAutomationPaused"
> {
  readonly hosts: Pick<ConnectedHosts, "get">;
  readonly commits: Pick<RemoteCommits, "branchHead" | "use" | "prune">;
  /** The server's settings of these names, which may have changed since a project was connected. */
  readonly policy: Readonly<Record<"applications" | "limitedTokens", "all" | "images">>;
  /** Waits for the parts that need the engine, which resumes its invocations before Slipway has finished starting. */
  readonly started: () => Promise<StartedParts>;
}

export interface StartedParts {
  readonly operations: Pick<SlipwayOperations, "deployments" | "environments">;
  readonly polling: GitPolling;
}
