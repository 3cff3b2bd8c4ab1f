import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";

import { LeaderReachability } from "./leader-reachability.ts";

const GRACE_MS = 3_600_000;

it("a leader is unreachable only after it has failed every check for longer than a takeover", async (t) => {
  let isBlocked = true;
  const server = createServer((request, response) => (isBlocked ? request.socket.destroy() : response.end()));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const leader = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  let url: string | undefined = leader;
  const reachability = new LeaderReachability(() => url, GRACE_MS);

  await reachability.check(t.signal);
  const later = performance.now() + GRACE_MS;
  await reachability.check(t.signal);
  assert.deepEqual([reachability.isUnreachable(), reachability.isUnreachable(later)], [false, true]);
  url = undefined;
  assert.equal(reachability.isUnreachable(later), false);
  [url, isBlocked] = [leader, false];
  await reachability.check(t.signal);
  assert.equal(reachability.isUnreachable(later), false);
});
