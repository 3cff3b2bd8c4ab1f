/** The tables as queries see them. `migrations.ts` has the columns, whose names are written with underscores there. */

import type { Generated } from "kysely";

import type { ActivationKind } from "../model/activation.ts";
import type { DeploymentStatus } from "../model/deployment-status.ts";
import type { FailureCode } from "../model/failure-codes.ts";
import type { Role } from "../model/roles.ts";

/** Milliseconds since the Unix epoch. */
export type Time = number;
/** 0 or 1: not every database has truth values. */
export type Flag = number;
/** A JSON document as text. */
export type Json = string;

export interface Tables {
  /** Numbers that are given out without gaps, in the order in which their transactions commit. */
  readonly counter: { readonly name: string; value: number };
  readonly project: ProjectTable;
  readonly environment: EnvironmentTable;
  readonly variable: VariableTable;
  /** What all previews of a project get, unless they have their own of the name. Kept with its production, which ends last. */
  readonly previewVariable: VariableTable;
  readonly domain: DomainTable;
  readonly deployment: DeploymentTable;
  readonly request: RequestTable;
  /** Tags of Slipway's registry that were pushed without being deployed. */
  readonly storedTag: {
    readonly projectId: string;
    readonly tag: string;
    readonly digest: string;
    readonly pushedAt: Time;
  };
  readonly step: StepTable;
  readonly activation: ActivationTable;
  readonly deletion: DeletionTable;
  readonly event: EventTable;
  readonly audit: AuditTable;
  readonly upload: UploadTable;
  readonly token: TokenTable;
}

export interface ProjectTable {
  readonly id: string;
  readonly name: string;
  /** Where it was deployed from: a list of texts. */
  origins: Json;
  readonly createdAt: Time;
  /** The deletion that is planned or under way. */
  deletionId: string | null;
  /** The project that was deployed from the same place before the application had this name. It may be gone. */
  readonly earlierId: Generated<string | null>;
}

export interface EnvironmentTable {
  readonly id: string;
  readonly projectId: string;
  readonly name: string;
  /** The spelling, tag or `--env`, that this preview belongs to. `name` is derived from it. Null until one is known. */
  givenName: Generated<string | null>;
  /** First part of its host name. */
  readonly label: string;
  /** Port of this machine at which other applications reach it. */
  port: Generated<number | null>;
  /** The branch whose pushes are deployed to it. */
  branch: Generated<string | null>;
  liveId: string | null;
  /** Grows with every change of where its visitors go, so that late messages about an older one are recognized. */
  routeVersion: Generated<number>;
  /** Number of the newest deployment. */
  latestNumber: Generated<number>;
  /** Somebody stopped it: visitors do not start it again. */
  isStopped: Generated<Flag>;
  /** Its visitors are held, because this deployment replaces one that keeps files. */
  replacingId: string | null;
  /** The workers of what is live are not wanted: it keeps files, and is about to be replaced. Its visitors are still served. */
  isHandingOver: Generated<Flag>;
  /** See `heldUpTo` in `model/activation.ts`; who rolled back, why and when. */
  heldUpTo: number | null;
  heldBy: string | null;
  heldReason: string | null;
  heldAt: Time | null;
  /** Deployments up to this number were accepted before a promotion or a stop, and do not go live automatically. */
  overruledUpTo: Generated<number>;
  readonly createdAt: Time;
}

export interface VariableTable {
  readonly environmentId: string;
  readonly name: string;
  /** Sealed. */
  value: string;
  isSecret: Flag;
  changedAt: Time;
}

/** A host name of the user's own. */
export interface DomainTable {
  readonly host: string;
  readonly environmentId: string;
  readonly createdAt: Time;
}

export interface DeploymentTable {
  readonly id: string;
  readonly environmentId: string;
  readonly number: number;
  /** Changed by `transition.ts` alone, together with its version. */
  status: DeploymentStatus;
  statusVersion: Generated<number>;
  /** Where the source comes from: `DeploymentSource`. */
  readonly source: Json;
  /** Digest of the source tree, once it has arrived. */
  sourceDigest: string | null;
  /** What the build made of it: `Plan`. */
  plan: Json | null;
  /** Instances in all regions that it needs. Known with the plan. */
  instances: Generated<number>;
  /** The environment's variables when it began, sealed. */
  readonly variables: string;
  failureCode: FailureCode | null;
  failureMessage: string | null;
  /** Lines of the log that say more. */
  failureLines: Json | null;
  readonly trigger: string;
  readonly actor: string;
  supersededBy: string | null;
  /** `Scope` of the token that supplied the source. It limits the images that the deployment may name. */
  readonly scope: Generated<Json | null>;
  /** Given by the caller: the same key is the same deployment. */
  readonly clientKey: string | null;
  readonly createdAt: Time;
  /** When it came to its end for the first time, well or not. */
  endedAt: Time | null;
  /** When it went live for the last time. */
  liveAt: Time | null;
  /** When it is to be deleted, unless it is live again before. Without it, its age decides: `operations/retention.ts`. */
  removeAt: Generated<Time | null>;
  /** The workflow that brings it on its way, until that is known to have ended. */
  invocationId: string | null;
}

/** A request in flight: see `requests.ts`. Its workflow deletes the row, so the row can briefly outlive its environment. */
export interface RequestTable {
  /** For a deployment, the deployment's id. */
  readonly id: string;
  readonly environmentId: string;
  readonly kind: ActivationKind | "stop" | "remove";
  /** The deployment that is to be live. */
  readonly deploymentId: string | null;
  /** Its position: the number of the newest deployment when it was accepted, then `sequence`, which is 0 for that deployment itself. */
  readonly afterNumber: number;
  readonly sequence: number;
  readonly actor: string;
  readonly reason: string | null;
  readonly acceptedAt: Time;
  /** Earlier requests yield to it from this time on. */
  claimsAt: Time | null;
  /** It is waiting for the environment's exclusive handler, or running in it. Earlier requests yield. */
  isQueued: Generated<Flag>;
  /** It is waiting to run its release command. */
  wantsRelease: Generated<Flag>;
  /** Set while its release command may be running. At most one request of an environment has it. */
  releasingSince: Time | null;
  endedAs: "succeeded" | "failed" | "cancelled" | "superseded" | null;
  /** Null for a deployment, whose own row names its workflow. */
  invocationId: string | null;
}

/** An execution of a step. */
export interface StepTable {
  readonly deploymentId: string;
  readonly name: string;
  /** From 1. */
  readonly attempt: number;
  /** The same in all executions of the step, and in no other step. */
  readonly stepKey: string;
  status: "begun" | "done" | "failed";
  readonly begunAt: Time;
  endedAt: Time | null;
  note: string | null;
  result: Json | null;
}

/** A switch of an environment's visitors. */
export interface ActivationTable {
  /** Given by the caller: the same id is the same switch. */
  readonly id: string;
  readonly environmentId: string;
  readonly routeVersion: number;
  readonly kind: ActivationKind;
  readonly outcome: string;
  readonly fromId: string | null;
  readonly toId: string;
  readonly actor: string;
  readonly reason: string | null;
  readonly at: Time;
}

export interface DeletionTable {
  readonly id: string;
  readonly projectId: string;
  readonly projectName: string;
  state: "scheduled" | "restored" | "purging" | "done";
  dueAt: Time;
  readonly actor: string;
  readonly reason: string | null;
  readonly createdAt: Time;
  /** The delayed call that will delete it. */
  invocationId: string | null;
}

/** What happened, in order. Pages and commands follow it. */
export interface EventTable {
  readonly seq: number;
  readonly at: Time;
  readonly projectId: string;
  readonly environmentId: string | null;
  readonly deploymentId: string | null;
  readonly kind: string;
  readonly detail: Json;
}

/** Lets others in. */
export interface TokenTable {
  readonly id: string;
  /** The actor of what is done with it. */
  readonly name: string;
  /** SHA-256 of its text, which is not stored. */
  readonly hash: string;
  readonly role: Role;
  /** `Scope`. Null: not limited. */
  readonly scope: Json | null;
  readonly createdAt: Time;
  usedAt: Time | null;
}

/** What people did. */
export interface AuditTable {
  readonly id: string;
  readonly at: Time;
  readonly actor: string;
  readonly action: string;
  readonly target: string;
  readonly detail: Json;
}

/** A source that was announced from another machine. What has come of it, the object store knows. */
export interface UploadTable {
  readonly id: string;
  readonly bytes: number;
  readonly sha256: string;
  /** The token that announced it, if any. */
  readonly tokenId: string | null;
  readonly createdAt: Time;
  readonly expiresAt: Time;
}
