import type { AdminClient } from "@holdfast/client";
import { formatTagFilter, type SearchResult } from "@holdfast/protocol";
import { hrefTo, type SearchBoxSource, type SearchBoxItem } from "@holdfast/ui";

import { invocationBadge } from "../components/invocation-badges.ts";

export function createConsoleSearchSource(admin: AdminClient): SearchBoxSource {
  return {
    subjects: "IDs, keys, tags, services, errors",
    find: async (text) => [...(await admin.search(text)).items.map(toSearchItem), errorSearch(text)],
  };
}

/** Error messages have no index, so they are searched only if the user selects this item. */
function errorSearch(text: string): SearchBoxItem {
  return {
    title: `Errors that contain "${text}"`,
    detail: "Filter invocations",
    icon: "search",
    href: hrefTo(["invocations"], { failureContains: text }),
    isFallback: true,
  };
}

function toSearchItem(result: SearchResult): SearchBoxItem {
  switch (result.kind) {
    case "invocation": {
      const { invocation, matchedBy } = result;
      const { id, target, idempotencyKey } = invocation;
      const detail = matchedBy === "idempotencyKey" ? `Idempotency key ${idempotencyKey}` : id;
      return {
        title: target,
        detail,
        icon: "activity",
        state: invocationBadge(invocation),
        href: hrefTo(["invocations", id]),
      };
    }
    case "key": {
      const { service, key, scope, serviceKind } = result;
      const isWorkflow = serviceKind === "workflow";
      return {
        title: `${service}/${key}`,
        detail: `${isWorkflow ? "Workflow" : "Object"}${scope === undefined ? "" : ` in scope ${scope}`}`,
        icon: "key",
        href:
          result.runId === undefined
            ? hrefTo(["objects", service, key], { scope })
            : hrefTo(["invocations", result.runId]),
      };
    }
    case "tag": {
      const { name, value } = result;
      const href = hrefTo(["invocations"], { tags: formatTagFilter({ [name]: value }) });
      return {
        title: `${name}=${value}`,
        detail: result.isUnconfirmed ? "Filter by this tag" : "Tag",
        icon: "tag",
        href,
      };
    }
    case "service": {
      const { service, handler } = result;
      const href = hrefTo(["services", service], { handler });
      return handler === undefined
        ? { title: service, detail: "Service", icon: "boxes", href }
        : { title: `${service}/${handler}`, detail: "Handler", icon: "boxes", href };
    }
    case "schedule":
      return {
        title: result.name,
        detail: "Schedule",
        icon: "calendar",
        href: hrefTo(["schedules", result.name]),
      };
    case "deployment": {
      const { id, release } = result;
      const href = hrefTo(["invocations"], { deployment: id });
      return {
        title: release ?? id,
        detail: release === undefined ? "Deployment" : `Deployment ${id}`,
        icon: "rocket",
        href,
      };
    }
  }
}
