/** `GET /invocations/{id}/tree`: an invocation with its callers and callees. */

import type { InvocationSummary } from "./invocations.ts";

export type CallTreeNode = Pick<
  InvocationSummary,
  | "id"
  | "target"
  | "service"
  | "handler"
  | "key"
  | "status"
  | "result"
  | "endedBy"
  | "reason"
  | "retryCount"
  | "createdAt"
  | "scheduledAt"
  | "startedAt"
  | "completedAt"
  | "restartedAs"
> & {
  /** Absent for the root. */
  readonly parent?: string;
  /** The root has depth 0. */
  readonly depth: number;
  /** Absent for the root, and if the command is not in the part of the parent's journal that the server has read. */
  readonly via?: "call" | "send";
  /** The start of the message of the final failure, or of the failure that is being retried. */
  readonly failure?: string;
  /** The number of direct children that were left out. It is a lower bound if `hasUncountedChildren` is set. */
  readonly moreChildren?: number;
  /** Set if the server has not read the whole journal, so the invocation may have children that are not counted. */
  readonly hasUncountedChildren?: true;
  /** The number of direct children that are no longer retained. */
  readonly notRetained?: number;
  /** The number of direct children that belong to another node of the tree, because both call them. */
  readonly sharedChildren?: number;
  /** False if the journal is no longer retained, so the children are unknown. Absent otherwise. */
  readonly journalKept?: false;
};

export type CallTree = {
  readonly root: string;
  /** The caller of the root, if another invocation called it. */
  readonly caller?: { readonly id: string; readonly isRetained: boolean };
  /** The nodes in depth-first order, with children in call order. Each invocation appears once. */
  readonly nodes: readonly CallTreeNode[];
  /** True if a limit left out callers or callees. */
  readonly isTruncated: boolean;
};

export type CallTreeOptions = {
  /** Makes the given invocation the root. By default, the root is its topmost retained caller. */
  readonly root?: boolean;
  /** The maximum number of nodes, up to 1,000. Default: 300. */
  readonly limit?: number;
};
