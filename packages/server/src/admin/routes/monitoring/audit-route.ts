/** `GET /audit`: lists the audit log. */

import { instant, invalidRequest } from "../../../base/index.ts";
import { isAuditId } from "../../../runtime/index.ts";
import { maySeePayloads } from "../../operations/access/payload-redaction.ts";
import { type AdminExchange, type AdminResponse, pageSizeOf, readQuery } from "../request-context.ts";

const PAGE_DEFAULT = 50;

export async function listAudit(exchange: AdminExchange): Promise<AdminResponse> {
  const query = readQuery(exchange, "name", "action", "contains", "after", "before", "limit", "cursor");
  const { limit, cursor, after, before, ...filter } = query;
  if (cursor !== undefined && !isAuditId(cursor))
    throw invalidRequest('"cursor" is not a valid cursor for this list');
  const page = await exchange.audit.list(
    {
      ...filter,
      after: after === undefined ? undefined : instant(after, "after"),
      before: before === undefined ? undefined : instant(before, "before"),
    },
    { limit: pageSizeOf(limit, PAGE_DEFAULT), cursor },
  );
  if (maySeePayloads(exchange.operator)) return { body: page };
  return { body: { ...page, items: page.items.map(({ value: _value, ...entry }) => entry) } };
}
