/** Tags of invocations, each as a link to the list of all that have it. */
import { formatTagFilter, type Tags, type TagValues } from "@holdfast/protocol";
import { linkTo, Name, shownCount } from "@holdfast/ui";
import type { JSX } from "preact";

type TagLinkProps = {
  readonly name: string;
  readonly value: string;
  /** The query of the list without this tag, and the tags that it has. */
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly others?: Tags | undefined;
};

export function TagLink({ name, value, query, others }: TagLinkProps): JSX.Element {
  return (
    <a href={linkTo(["invocations"], { ...query, tags: formatTagFilter({ ...others, [name]: value }) })}>
      <Name>{value}</Name>
    </a>
  );
}

/** "customer: ada 12, bob 3, and 18 more" */
export function TagCounts({
  name,
  values: { distinct, top },
  query,
  others,
}: Omit<TagLinkProps, "value"> & { readonly values: TagValues }): JSX.Element {
  return (
    <span>
      {name}:{" "}
      {top.map(({ value, count }, index) => (
        <>
          {index > 0 && ", "}
          <TagLink name={name} value={value} query={query ?? {}} others={others} /> ({shownCount(count)})
        </>
      ))}
      {distinct > top.length && `, and ${shownCount(distinct - top.length)} more`}
    </span>
  );
}
