/** Names the deployment of an invocation by its release or, if the release has no name, by its address. */
import { hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { ShortIdLabel } from "./inline-labels.tsx";

type DeploymentNameProps = { readonly id: string; readonly release: string | undefined };

export function DeploymentNameLabel({ id, release }: DeploymentNameProps): JSX.Element {
  const { admin } = useSession();
  const { value: name, error } = useFetch(
    async () => release ?? (await admin.deployments.get(id)).url ?? "In process",
    [id, release],
  );
  return (
    <a href={hrefTo(["invocations"], { deployment: id })} title={id}>
      {name === undefined || error !== undefined ? <ShortIdLabel id={id} /> : <SafeText>{name}</SafeText>}
    </a>
  );
}
