import assert from "node:assert/strict";
import { it } from "node:test";

import { formatBackupStatus } from "./backup-schedule-status.ts";

const HOUR = 3_600_000;

it("reports a first backup that has not finished after two intervals as overdue", () => {
  const status = { to: "s3://backups/slipway", everyMs: HOUR, startedAt: 0 };
  assert.equal(formatBackupStatus(status, HOUR).isFine, true);
  const { isFine, lines } = formatBackupStatus(status, 3 * HOUR);
  assert.equal(isFine, false);
  assert.match(lines.join("\n"), /no known backup.*overdue.*has not finished/s);
});
