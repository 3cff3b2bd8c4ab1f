/** Shows where the links of a preview's live version lead. The server omits the projects that the token cannot see. */
import { Badge, SafeText, Section } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { LinkView } from "../../../model/project-links.ts";
import type { EnvironmentViewProps } from "../session/session.ts";

export function LinkList({ environment }: Pick<EnvironmentViewProps, "environment">): JSX.Element | null {
  const { links = [], outdatedBuildLinks = [] } = environment;
  if (links.length + outdatedBuildLinks.length === 0) return null;
  return (
    <Section title="Links">
      <ul class="lines instances">
        {links.map((link) => (
          <LinkRow key={link.variable} link={link} />
        ))}
        {outdatedBuildLinks.map((link) => (
          <LinkRow
            key={`build ${link.variable}`}
            link={link}
            note="Old link in the build. Redeploy to replace it."
          />
        ))}
      </ul>
    </Section>
  );
}

function LinkRow({ link, note }: { readonly link: LinkView; readonly note?: string }): JSX.Element {
  const { variable, project, environment = "no environment" } = link;
  return (
    <li>
      <span>
        <b>
          <SafeText>{variable}</SafeText>
        </b>{" "}
        <small>
          <SafeText>{project}</SafeText>
        </small>
        {note !== undefined && <span class="more">{note}</span>}
      </span>
      {environment === PRODUCTION ? (
        <Badge word="Reaches production" mark="warn" />
      ) : (
        <span>
          Reaches <SafeText>{environment}</SafeText>
        </span>
      )}
    </li>
  );
}
