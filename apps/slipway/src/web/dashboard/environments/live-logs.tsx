import { linkTo, type Route } from "@holdfast/ui";
import type { JSX } from "preact";

import { ALL_INSTANCES_LOG } from "../../../model/log-sources.ts";
import { parseLogSelection, selectLog } from "../logs/log-query.ts";
import { LogViewer } from "../logs/log-view.tsx";
import { useDeployment } from "../session/session.ts";

type LiveLogsProps = {
  /** The ID of the deployment whose logs are shown. It was live when the user opened the tab. */
  readonly shown: string;
  readonly live: string;
  readonly query: Route["query"];
  readonly onShowLive: () => void;
};

/** Shows the logs of an environment's version. A switch of the traffic does not replace the lines that the user is reading. */
export function LiveLogs({ shown, live, query, onShowLive }: LiveLogsProps): JSX.Element {
  const { value: deployment } = useDeployment(shown);
  return (
    <div class="live-logs">
      {shown !== live && (
        <div class="notice retry with-action" role="status">
          <p>
            These are the logs of{" "}
            <a href={linkTo(["deployments", shown])}>
              {deployment === undefined ? shown : `#${deployment.number}`}
            </a>
            , which is no longer live.
          </p>
          <button onClick={onShowLive}>Show the live version</button>
        </div>
      )}
      <LogViewer {...parseLogSelection(shown, query, ALL_INSTANCES_LOG)} onChange={selectLog} />
    </div>
  );
}
