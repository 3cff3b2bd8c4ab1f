/** Shows that a user action is in progress, or why it failed. */
import { errorText, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { Deed } from "../frame/deeds.ts";

export function Doing({ deed }: { readonly deed: Deed | undefined }): JSX.Element {
  return (
    <p class={deed?.problem === undefined ? "doing" : "doing problem"} role="status">
      {deed !== undefined && deed.problem === undefined && (
        <>
          <StateMark mark="run" /> {deed.words}…
        </>
      )}
      {deed?.problem !== undefined && (
        <>
          <StateMark mark="fail" /> <span>{deed.words} failed: </span>
          <Name>{errorText(deed.problem)}</Name>
        </>
      )}
    </p>
  );
}

export function isBusy(deed: Deed | undefined): boolean {
  return deed !== undefined && deed.problem === undefined;
}
