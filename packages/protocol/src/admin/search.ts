/** `GET /search`: finds resources by a typed or pasted string. */

import type { InvocationSummary } from "./invocations.ts";

/** Only this many characters of a search string are used. That many fit in a URL even if all are percent-encoded. */
export const SEARCH_LENGTH_MAX = 512;

export type SearchResult =
  | {
      readonly kind: "invocation";
      readonly invocation: InvocationSummary;
      /** "id" also covers a prefix of the id, and the id of one of the invocation's awakeables. */
      readonly matchedBy: "id" | "idempotencyKey";
    }
  | {
      readonly kind: "key";
      readonly service: string;
      readonly key: string;
      readonly scope?: string;
      readonly serviceKind: "object" | "workflow";
      /** The invocation ID of a workflow's newest run, if that run is retained. */
      readonly runId?: string;
    }
  | {
      readonly kind: "tag";
      readonly name: string;
      readonly value: string;
      /** Set if the tag is only a suggestion. No recent invocation has it, but an older invocation may. */
      readonly isUnconfirmed?: true;
    }
  | { readonly kind: "service"; readonly service: string; readonly handler?: string }
  | { readonly kind: "schedule"; readonly name: string }
  | { readonly kind: "deployment"; readonly id: string; readonly url?: string; readonly release?: string };

/** The results, best matches first. */
export type SearchResults = { readonly items: readonly SearchResult[] };
