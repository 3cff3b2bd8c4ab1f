import type { DocumentChange } from "@holdfast/engine";
import type {
  CheckReport,
  ClusterInfo,
  ConfigEntryInfo,
  HealthInfo,
  AcknowledgeRequest,
  Incident,
  IncidentCounts,
  IncidentReport,
  LimitInfo,
  VersionInfo,
} from "@holdfast/protocol";
import type { PackedBackup } from "@holdfast/storage/backup";

import type { Alerts } from "../alerts/alerts.ts";
import type { EngineHistory } from "../history/engine-history.ts";
import type { ReceiveBudget } from "../http/receive-budget.ts";
import type { Sample } from "../metrics/sample.ts";
import type { QueryHost } from "../query/query-host.ts";
import type { AuditLimits } from "./audit/audit-log.ts";
import type { OperatorAction } from "./operator-actions.ts";
import type { AdminToken } from "./operators.ts";
import type { Problem } from "./problems.ts";

/** What operators see and do with the servers that share a log. */
export interface ClusterAccess {
  info(): ClusterInfo;
  /** Lets another server lead. */
  handOver(): void;
  problems(): readonly Problem[];
  measure(): readonly Sample[];
}

/** Settings of the admin API. */
export type AdminSettings = {
  /** Token of the role "admin". Undefined, without `tokens`: no request needs one. */
  readonly token: string | undefined;
  /** More tokens, each with a name and a role. */
  readonly tokens?: readonly AdminToken[];
  /** Accepted names in the Host header, see `allowedHosts`. Empty: any. */
  readonly hosts: readonly string[];
  readonly bodyBytesMax: number;
  readonly budget: ReceiveBudget;
  readonly keyBytesMax: number;
  readonly idempotencyKeyBytesMax: number;
  readonly jsonDepthMax: number;
  /** Runs SQL queries. Absent if they are disabled. */
  readonly queries?: QueryHost;
  /** Absent if none is kept. */
  readonly history?: EngineHistory;
  /** Absent if none are looked for. */
  readonly incidents?: {
    report(): Promise<IncidentReport>;
    counts(): IncidentCounts;
    /** Undefined removes the acknowledgement. `documents` are stored in the same record, unless nothing changes. */
    setAcknowledgement(
      id: string,
      request: (AcknowledgeRequest & { readonly by?: string }) | undefined,
      documents: (incident: Incident) => readonly DocumentChange[],
    ): Promise<Incident>;
  };
  /** Absent if this engine sends no alerts. */
  readonly alerts?: Pick<Alerts, "select" | "test">;
  /** Measure what `/metrics` shows besides the engine. */
  readonly meters?: ReadonlyArray<{ measure(): readonly Sample[] }>;
  /** Absent if this server shares its log with no other. */
  readonly cluster?: ClusterAccess;
  /** Absent: nothing is moved or resumed when code changes. */
  readonly versions?: {
    /** Call when other code may answer at the address of a deployment. */
    codeReplaced(deployment: string): void;
    unserved(): Promise<CheckReport>;
    /** Deployments that do not answer, also those that no attempt has asked. */
    away(): ReadonlySet<string>;
  };
  /** Makes a backup. Absent if there can be none. */
  readonly backup?: () => Promise<PackedBackup>;
  /** Aborts when the server closes, before its requests are given up. */
  readonly closing?: AbortSignal;
  readonly startedAt: number;
  /** What is wrong with the server and around it, as of now. Default: what the engine knows. */
  readonly problems?: () => readonly Problem[];
  /** Called after each change, after each action on many invocations, and when a request for one is refused. */
  readonly onAction?: (action: OperatorAction) => void;
  /** How much of the record of who did what is kept. */
  readonly audit?: AuditLimits;
  /** Runs something soon, and then every hour, for as long as the server does. Default: never. */
  readonly hourly?: (run: () => Promise<void>) => void;
  /** Default: nothing is known about the disk. */
  readonly disk?: () => HealthInfo["disk"];
  readonly version: VersionInfo;
  readonly limits: readonly LimitInfo[];
  readonly config: readonly ConfigEntryInfo[];
};
