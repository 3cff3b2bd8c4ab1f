import { errorText } from "@holdfast/ui";
import type { JSX } from "preact";

import { ErrorAlert } from "../components/use-async-action.tsx";

/** Shows the error of a request for the history, if there is one. */
export function MetricsErrorMessage({ error }: { readonly error: unknown }): JSX.Element | null {
  return error === undefined ? null : (
    <ErrorAlert text={`Could not load the latest metrics. ${errorText(error)}`} />
  );
}
