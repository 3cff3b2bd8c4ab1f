import type { JSX } from "preact";

import { useQuery } from "../session/session.ts";

export function HostLink({ host }: { readonly host: string }): JSX.Element {
  const { value } = useQuery("machine", (api) => api.machine());
  if (value === undefined) return <bdi>{host}</bdi>;
  const url = new URL(value.url);
  url.hostname = host;
  return (
    <a class="host" dir="ltr" href={url.href} target="_blank" rel="noreferrer">
      {url.host}
    </a>
  );
}

/** Lists the host names that an action affects. */
export function HostList({ hosts }: { readonly hosts: readonly string[] }): JSX.Element {
  return (
    <ul class="hosts">
      {hosts.map((host) => (
        <li key={host} dir="ltr">
          {host}
        </li>
      ))}
    </ul>
  );
}
