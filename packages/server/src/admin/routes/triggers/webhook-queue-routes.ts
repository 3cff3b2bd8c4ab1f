/** The routes that list, retry and delete queued webhook deliveries. Each partition has its own queue. */

import {
  type Page,
  QUEUED_DELIVERY_STATUSES,
  type QueuedDelivery,
  type WebhookQueueChange,
  type WebhookQueueFilter,
} from "@holdfast/protocol";

import { invalidRequest, toIso } from "../../../base/index.ts";
import type { WebhookQueueEntry } from "../../../ingress/index.ts";
import { callAllPartitions, type Rpc } from "../../../runtime/index.ts";
import type { OperatorInfo } from "../../operations/access/operator-auth.ts";
import { sumBy, compareStrings } from "../../operations/pagination/merge-pages.ts";
import {
  type AdminRequest,
  type AdminResponse,
  type AdminDeps,
  booleanParam,
  countParam,
  readQuery,
  withAuditEntry,
} from "../request-context.ts";

type ListRequest = { readonly filter: WebhookQueueFilter; readonly cursor: string; readonly limit: number };
type ChangeRequest = {
  readonly verb: "retry" | "delete";
  readonly filter: WebhookQueueFilter;
  readonly operator: OperatorInfo;
};

const FILTERS = ["id", "service", "handler", "key", "status"] as const;
const [PAGE_SIZE, PAGE_SIZE_MAX] = [100, 1_000];

export const listWebhookQueueRpc = ({ settings }: AdminDeps): Rpc<ListRequest, QueuedDelivery[]> => ({
  name: "admin.webhook-queue-list",
  run: (_, { filter, cursor, limit }) =>
    (settings.webhookQueue?.select(filter) ?? [])
      .filter(({ id }) => id > cursor)
      .sort((a, b) => compareStrings(a.id, b.id))
      .slice(0, limit)
      .map(describe),
});

export const changeWebhookQueueRpc = (scope: AdminDeps): Rpc<ChangeRequest, number> => ({
  name: "admin.webhook-queue-change",
  async run(_, { verb, filter, operator }) {
    const target = FILTERS.flatMap((name) => (filter[name] === undefined ? [] : `${name}=${filter[name]}`));
    const text = { action: `${verb} queued webhooks`, target: target.join(" ") || "all" };
    const count = await withAuditEntry(scope, operator, (audit) =>
      scope.settings.webhookQueue?.[verb](filter, () => audit(text)),
    );
    return count ?? 0;
  },
});

export async function listQueuedWebhooksRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { cursor = "", limit: requested, ...fields } = readQuery(exchange, ...FILTERS, "cursor", "limit");
  const limit = countParam(requested, "limit", PAGE_SIZE, PAGE_SIZE_MAX);
  const parts = await callAllPartitions(exchange.engine, listWebhookQueueRpc(exchange), {
    filter: filterOf(fields),
    cursor,
    limit: limit + 1,
  });
  const found = parts.flat().sort((a, b) => compareStrings(a.id, b.id));
  const items = found.slice(0, limit);
  const nextCursor = found.length > limit ? items.at(-1)?.id : undefined;
  return { body: { items, ...(nextCursor !== undefined && { nextCursor }) } satisfies Page<QueuedDelivery> };
}

export function retryQueuedWebhooksRoute(exchange: AdminRequest): Promise<AdminResponse> {
  return change(exchange, "retry", filterOf(readQuery(exchange, ...FILTERS)));
}

export function deleteQueuedWebhooksRoute(exchange: AdminRequest): Promise<AdminResponse> {
  const { all, ...fields } = readQuery(exchange, ...FILTERS, "all");
  if (booleanParam(all, "all") === Object.keys(fields).length > 0)
    throw invalidRequest("specify either a filter, or all=true to delete every queued delivery");
  return change(exchange, "delete", filterOf(fields));
}

async function change(
  exchange: AdminRequest,
  verb: ChangeRequest["verb"],
  filter: WebhookQueueFilter,
): Promise<AdminResponse> {
  const counts = await callAllPartitions(exchange.engine, changeWebhookQueueRpc(exchange), {
    verb,
    filter,
    operator: exchange.operator,
  });
  return { body: { count: sumBy(counts, Number) } satisfies WebhookQueueChange };
}

function filterOf({
  status: text,
  ...rest
}: Partial<Record<(typeof FILTERS)[number], string>>): WebhookQueueFilter {
  const status = QUEUED_DELIVERY_STATUSES.find((each) => each === text);
  if (status !== text) throw invalidRequest('"status" must be waiting or rejected', { field: "status" });
  return { ...rest, status };
}

function describe(entry: WebhookQueueEntry): QueuedDelivery {
  const { id, service, handler, key, receivedAt, bytes, rejection, attempts } = entry;
  const error = rejection?.message ?? attempts.lastError;
  const status = rejection === undefined ? "waiting" : "rejected";
  return {
    id,
    service,
    handler,
    key,
    status,
    receivedAt: toIso(receivedAt),
    bytes,
    ...(error !== undefined && { error }),
  };
}
