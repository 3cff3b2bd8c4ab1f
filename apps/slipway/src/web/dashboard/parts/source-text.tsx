/** Shows a deployment's source. */
import { linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentSource } from "../../../model/deployment-source.ts";

const COMMIT_CHARACTERS = 7;
const SHOWN_OF_DIGEST = /(@sha256:.{12}).*/;

export function SourceText({ source }: { readonly source: DeploymentSource }): JSX.Element {
  switch (source.kind) {
    case "directory":
      return <Name>{source.directory}</Name>;
    case "upload":
      return <>an upload</>;
    case "git":
      return (
        <>
          <Name>{source.branch}</Name> <code>{source.commit.slice(0, COMMIT_CHARACTERS)}</code>{" "}
          {source.message !== undefined && <Name>{source.message.split("\n", 1)[0] ?? ""}</Name>}
        </>
      );
    case "image":
      return <Name>{source.image.replace(SHOWN_OF_DIGEST, "$1")}</Name>;
    case "deployment":
      return (
        <>
          the source of{" "}
          <a href={linkTo(["deployments", source.deployment])}>
            <Name>{source.deployment}</Name>
          </a>
        </>
      );
  }
}
