/** Lists the host names that an action affects. */
import type { JSX } from "preact";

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
