/** A request to the admin API, with the dependencies that its route needs to respond. */

import type { DocumentChange } from "@holdfast/engine";
import {
  type AuditEntry,
  closestName,
  HoldfastError,
  type Identity,
  type Role,
  roleCovers,
} from "@holdfast/protocol";

import {
  type HttpRequest,
  type HttpResponse,
  invalidRequest,
  type JsonBodyStats,
  parseBody,
  parseInspectedJsonBody,
  type PathParams,
  REQUEST_JSON_VALUES_MAX,
} from "../../base/index.ts";
import { auditEntryWrite, type EngineAccess } from "../../runtime/index.ts";
import { auditToLogEntry } from "../operations/access/operator-action-log.ts";
import type { OperatorInfo } from "../operations/access/operator-auth.ts";
import type { AuditActionFields, AuditLog } from "../operations/audit/audit-log.ts";
import type { BulkJobManager } from "../operations/bulk/bulk-actions.ts";
import type { DeploymentPatcher } from "../operations/deployments/deployment-updater.ts";
import type { RollbackExecutor } from "../operations/rollback/rollback-executor.ts";
import type { AdminSettings } from "./admin-settings.ts";

export type AdminDeps = {
  readonly settings: AdminSettings;
  readonly audit: AuditLog;
  readonly bulk: BulkJobManager;
  readonly rollBacks: RollbackExecutor;
  readonly deployments: DeploymentPatcher;
  readonly onInternalError: (error: unknown) => void;
};

export type AdminRequest = AdminDeps & {
  /** An engine wrapper that writes an audit entry, naming the operator, for every change. See `auditedEngine`. */
  readonly engine: EngineAccess;
  readonly operator: OperatorInfo;
  /** Reports a rejected request. A route must call this if it sends the error response itself. */
  readonly onRejected: (error: unknown) => void;
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  readonly params: PathParams;
  readonly query: string;
  readonly body: Uint8Array;
  /** The result of checking a large body in another thread. Absent for a small body. */
  readonly inspection?: JsonBodyStats | HoldfastError;
};

export type AdminResponse = {
  readonly status?: number;
  readonly body: unknown;
  readonly headers?: string[];
};

/** Returns undefined if the route has written the response itself. */
export type AdminRoute = (
  exchange: AdminRequest,
) => AdminResponse | undefined | Promise<AdminResponse | undefined>;

/** Returns the parsed body, or undefined if there is none. */
export function jsonBody({ body, req, inspection }: AdminRequest, valuesMax?: number): unknown {
  return inspection === undefined
    ? parseBody(body, req.headers["content-type"])
    : parseInspectedJsonBody(body, inspection, valuesMax);
}

/** Adds the inspection of a large body. `jsonBody` reports an invalid body, so that each route chooses the error format. */
export async function withBodyInspection(
  exchange: AdminRequest,
  valuesMax: number = REQUEST_JSON_VALUES_MAX,
): Promise<AdminRequest> {
  const { engine, body, req } = exchange;
  try {
    return {
      ...exchange,
      inspection: await engine.bodies.runOrReject("inspectJson", body, {
        contentType: req.headers["content-type"],
        valuesMax,
      }),
    };
  } catch (error) {
    if (!(error instanceof HoldfastError) || error.code === "shutting-down") throw error;
    return { ...exchange, inspection: error };
  }
}

export function pathParam(exchange: AdminRequest, name: string): string {
  const value = exchange.params[name];
  if (value === undefined) throw new Error(`The route has no parameter ${name}`);
  return value;
}

/** Reads the query parameters. Rejects unknown and repeated names. */
export function readQuery<Name extends string>(
  exchange: { readonly query: string },
  ...known: readonly Name[]
): Readonly<Partial<Record<Name, string>>> {
  const values: Partial<Record<Name, string>> = {};
  for (const [name, value] of new URLSearchParams(exchange.query)) {
    const expected = known.find((candidate) => candidate === name);
    if (expected === undefined) {
      const meant = closestName(name, known);
      const there = known.length === 0 ? "this endpoint accepts none" : `expected one of ${known.join(", ")}`;
      throw invalidRequest(
        `unknown query parameter "${name}"; ${meant === undefined ? there : `did you mean "${meant}"?`}`,
        { field: name },
      );
    }
    if (values[expected] !== undefined)
      throw invalidRequest(`the query parameter "${name}" is specified more than once`);
    values[expected] = value;
  }
  return values;
}

export function booleanParam(value: string | undefined, name: string): boolean {
  if (value === undefined || value === "false") return false;
  if (value === "true" || value === "") return true;
  throw invalidRequest(`"${name}" must be true or false`, { field: name });
}

/** Reads one query parameter, and ignores all others. */
export function queryParam({ query }: AdminRequest, name: string): string | undefined {
  return new URLSearchParams(query).get(name) ?? undefined;
}

/** Reads the query parameter `limit`. */
export function parsePageSize(limit: string | undefined, fallback = 100, max = 1_000): number {
  return Math.max(1, countParam(limit, "limit", fallback, max));
}

export function countParam(value: string | undefined, name: string, fallback: number, max: number): number {
  if (value === undefined) return fallback;
  const count = /^\d{1,15}$/.test(value) ? Number(value) : Number.NaN;
  if (Number.isNaN(count)) throw invalidRequest(`"${name}" must be a non-negative integer`, { field: name });
  if (count > max)
    throw new HoldfastError("limit-exceeded", { what: `"${name}"`, name: `${name} per page`, limit: max });
  return count;
}

/** Which partition serves a route, if there are several. Partition 0 receives every request. */
export type RoutePartitioning =
  /** Forwarded to the owner of the invocation or awakeable in the parameter `id`. */
  | "invocation"
  | "awakeable"
  /** Forwarded to the owner of the object or workflow key in the path, or in the body. */
  | "key"
  | "key-in-body"
  /** Served by partition 0, which queries the other partitions if necessary. */
  | "coordinator";

export function routingOf(pattern: string): RoutePartitioning {
  if (pattern.startsWith("/invocations/:id")) return "invocation";
  if (pattern.startsWith("/awakeables/:id")) return "awakeable";
  return pattern.includes("/:key") ? "key" : "coordinator";
}

export type AdminRouteOptions = {
  /** Default: the owner of the invocation, awakeable or key in the path. */
  readonly routing?: RoutePartitioning;
  /** The role that is required if the query parameter `force` is set. */
  readonly roleIfForced?: Role;
  /** True if the route runs its own body task, and therefore needs no inspection. */
  readonly parsesBody?: boolean;
};

/** A route for viewers must hide payloads from them. See `payload-redaction.ts`, and `hidesPayloads` for queries. */
export type RouteDeclaration<Handler = AdminRoute> = AdminRouteOptions & {
  readonly role: Role;
  readonly routing: RoutePartitioning;
  readonly handler: Handler;
};

export function requiredRole({ role, roleIfForced = role }: RouteDeclaration, query: string): Role {
  return new URLSearchParams(query).getAll("force").some((value) => value !== "false") ? roleIfForced : role;
}

export function requireRole({ role }: Identity, needed: Role): void {
  if (!roleCovers(role, needed)) throw new HoldfastError("role-required", { needed, role });
}

/**
 * Writes an audit log entry for a bulk export of payloads, even though the export is read-only. A failed write is ignored,
 * because a full disk must not prevent a backup.
 */
export function recordExport(
  { engine, audit, operator, settings }: AdminRequest,
  action: string,
  target: string,
): void {
  const entry = audit.entryOf(operator, { action, target });
  engine.propose({ kind: "keep-documents" }, [auditEntryWrite(entry)]).catch(() => undefined);
  settings.onAction?.(auditToLogEntry(entry));
}

/** Runs a change that stores its own audit entry, if it changes anything. `audit` creates the documents of that entry. */
export async function withAuditEntry<Result>(
  scope: AdminDeps,
  operator: OperatorInfo,
  change: (audit: (text: AuditActionFields) => DocumentChange[]) => Result | Promise<Result>,
): Promise<Result> {
  let entry: AuditEntry | undefined;
  const result = await change((text) => {
    entry = scope.audit.entryOf(operator, text);
    return [auditEntryWrite(entry)];
  });
  if (entry !== undefined) scope.settings.onAction?.(auditToLogEntry(entry));
  return result;
}
