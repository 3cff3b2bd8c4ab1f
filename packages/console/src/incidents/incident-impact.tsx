/** Lists what an incident affects: the values of each tag, such as customers, and single invocations or schedules. */
import { pluralize, type IncidentTagValues, type Incident } from "@holdfast/protocol";
import { formatCount, linkTo, Section, TextLink, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

export function IncidentImpact({ incident }: { readonly incident: Incident }): JSX.Element {
  const { tags, invocations = [], schedules = [] } = incident;
  return (
    <>
      {tags.map((tag) => (
        <TagValues key={tag.name} {...tag} />
      ))}
      <Names title="Affected invocations" section="invocations" names={invocations} listedMax={200} />
      <Names title="Affected schedules" section="schedules" names={schedules} listedMax={20} />
    </>
  );
}

function TagValues({ name, distinct, values }: IncidentTagValues): JSX.Element {
  return (
    <Section title={`Affected ${pluralize(name)}`} note={formatCount(distinct)}>
      <ul class="card affected">
        {values.map(({ value, count, page }) => (
          <li key={value}>
            <a href={`#${page}`}>
              <UserText>{value}</UserText> <small>{formatCount(count)}</small>
            </a>
          </li>
        ))}
        {distinct > values.length && <li class="soft">and {formatCount(distinct - values.length)} more</li>}
      </ul>
    </Section>
  );
}

type NamesProps = {
  readonly title: string;
  readonly section: string;
  readonly names: readonly string[];
  /** The most names that the server lists. */
  readonly listedMax: number;
};

function Names({ title, section, names, listedMax }: NamesProps): JSX.Element | null {
  if (names.length === 0) return null;
  return (
    <Section title={title} note={names.length < listedMax ? names.length : `first ${names.length}`}>
      <ul class="card affected">
        {names.map((name) => (
          <li key={name}>
            <TextLink href={linkTo([section, name])} text={name} />
          </li>
        ))}
      </ul>
    </Section>
  );
}
