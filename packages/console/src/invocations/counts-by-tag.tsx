/**
 * Counts the listed invocations by tag. The count runs only when the user asks for it, because the server has to read every
 * matching invocation.
 */
import { TAG_GROUP_PREFIX, parseTagFilter } from "@holdfast/protocol";
import { errorText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { TagCounts } from "../components/tags.tsx";
import { useSession } from "../session/session.ts";
import { toApiFilter, type ListFilters } from "./list-query.ts";

const VALUES_SHOWN = 20;

type CountsByTagProps = { readonly names: readonly string[]; readonly filters: ListFilters };

export function CountsByTag({ names, filters }: CountsByTagProps): JSX.Element | null {
  const { admin } = useSession();
  const requested = JSON.stringify(filters);
  const [shown, setShown] = useState<{ readonly requested: string; readonly what: JSX.Element | string }>();
  if (names.length === 0) return null;

  const count = async (name: string): Promise<void> => {
    const counting = { requested, what: "Counting…" };
    setShown(counting);
    const what = await admin.invocations
      .count(`${TAG_GROUP_PREFIX}${name}`, toApiFilter(filters, Date.now()))
      .then(({ distinct = 0, items }) => {
        const top = items.flatMap(({ value, count }) => (value === undefined ? [] : { value, count }));
        const values = { distinct, top: top.slice(0, VALUES_SHOWN) };
        return (
          <TagCounts
            name={name}
            values={values}
            query={filters}
            others={parseTagFilter(filters.tags ?? "")}
          />
        );
      }, errorText);
    setShown((last) => (last === counting ? { requested, what } : last));
  };
  return (
    <p class="by-tag">
      {names.map((name) => (
        <>
          <button onClick={() => void count(name)}>Count by {name}</button>{" "}
        </>
      ))}
      <span role="status">{shown?.requested === requested && shown.what}</span>
    </p>
  );
}
