/** Shows invocation tags, each as a link to the list of all invocations with that tag. */
import { formatTagFilter, type Tags, type TagValueDistribution } from "@holdfast/protocol";
import { formatCount, hrefTo, LabelLink } from "@holdfast/ui";
import type { JSX } from "preact";

type TagLinkProps = {
  readonly name: string;
  readonly value: string;
  /** The list's current query, without this tag. `others` holds the tags that the list is already filtered by. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly others?: Tags | undefined;
};

export function TagLink({ name, value, query, others }: TagLinkProps): JSX.Element {
  return (
    <LabelLink
      href={hrefTo(["invocations"], { ...query, tags: formatTagFilter({ ...others, [name]: value }) })}
      text={value}
    />
  );
}

/** Shows a tag's most frequent values, such as "customer: ada (12), bob (3), and 18 more". */
export function TopTagValuesList({
  name,
  values: { distinct, top },
  query,
  others,
}: Omit<TagLinkProps, "value"> & { readonly values: TagValueDistribution }): JSX.Element {
  return (
    <span>
      {name}:{" "}
      {top.map(({ value, count }, index) => (
        <>
          {index > 0 && ", "}
          <TagLink name={name} value={value} query={query ?? {}} others={others} /> ({formatCount(count)})
        </>
      ))}
      {distinct > top.length && `, and ${formatCount(distinct - top.length)} more`}
    </span>
  );
}
