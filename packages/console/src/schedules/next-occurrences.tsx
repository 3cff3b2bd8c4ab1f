import type { JSX } from "preact";

import { Timestamp } from "../components/inline-labels.tsx";

type NextOccurrencesProps = { readonly times: readonly string[]; readonly now: number };

export function NextOccurrences({ times, now }: NextOccurrencesProps): JSX.Element | null {
  if (times.length === 0) return null;
  return (
    <>
      <h2>
        Next occurrences <span>in your browser's time zone</span>
      </h2>
      <ol class="next-times">
        {times.map((at) => (
          <li key={at}>
            <Timestamp at={at} now={now} />
          </li>
        ))}
      </ol>
    </>
  );
}
