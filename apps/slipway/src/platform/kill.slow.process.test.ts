import { it } from "node:test";

import { killDeployments } from "../testing/kill-deployments.ts";

it("a deployment goes live despite kill -9 at any moment, and no finished step runs twice", (t) =>
  killDeployments(t, { eventsMax: 6, lateMsMax: 200, isSecond: false, killsMin: 2, killsMax: 3 }));
