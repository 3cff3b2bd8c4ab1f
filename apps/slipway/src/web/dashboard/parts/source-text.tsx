/** Shows a deployment's source. */
import { Icon, linkTo, Name } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentSource } from "../../../model/deployment-source.ts";

const COMMIT_CHARACTERS = 7;
const SHOWN_OF_DIGEST = /(@sha256:.{12}).*/;

export function SourceText({ source }: { readonly source: DeploymentSource }): JSX.Element {
  switch (source.kind) {
    case "directory":
      return <Name>{source.directory}</Name>;
    case "upload":
      return <>Upload</>;
    case "git":
      return (
        <>
          {source.message !== undefined && <Name>{source.message.split("\n", 1)[0] ?? ""}</Name>}{" "}
          <span class="commit">
            <Icon name="branch" /> <Name>{source.branch}</Name>{" "}
            <code>{source.commit.slice(0, COMMIT_CHARACTERS)}</code>
          </span>
        </>
      );
    case "image":
      return <Name>{source.image.replace(SHOWN_OF_DIGEST, "$1")}</Name>;
    case "deployment":
      if (source.original !== undefined)
        return (
          <>
            <SourceText source={source.original} /> <span class="commit">redeployed</span>
          </>
        );
      return (
        <>
          Redeployment of{" "}
          <a href={linkTo(["deployments", source.deployment])}>
            <Name>{source.deployment}</Name>
          </a>
        </>
      );
  }
}

/** Returns the commit that was deployed or redeployed, if there is one. */
export function commitOf(source: DeploymentSource): Extract<DeploymentSource, { kind: "git" }> | undefined {
  const origin = source.kind === "deployment" ? source.original : source;
  return origin?.kind === "git" ? origin : undefined;
}
