/** `GET /audit`: lists the audit log. */

import { instant, invalidRequest } from "../../../base/index.ts";
import { isAuditId } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { queryCount, readQuery, type AdminResponse, type AdminExchange } from "../exchange.ts";

const PAGE_DEFAULT = 50;
const PAGE_MAX = 1_000;

export async function listAudit(exchange: AdminExchange): Promise<AdminResponse> {
  const { limit, cursor, after, before, ...filter } = readQuery(
    exchange,
    "name",
    "action",
    "contains",
    "after",
    "before",
    "limit",
    "cursor",
  );
  if (cursor !== undefined && !isAuditId(cursor))
    throw invalidRequest('"cursor" is not a valid cursor for this list');
  const page = await exchange.audit.list(
    {
      ...filter,
      after: after === undefined ? undefined : instant(after, "after"),
      before: before === undefined ? undefined : instant(before, "before"),
    },
    { limit: Math.max(1, queryCount(limit, "limit", PAGE_DEFAULT, PAGE_MAX)), cursor },
  );
  if (maySeePayloads(exchange.operator)) return { body: page };
  return { body: { ...page, items: page.items.map(({ value: _value, ...entry }) => entry) } };
}
