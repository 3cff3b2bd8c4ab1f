import assert from "node:assert/strict";
import { test } from "node:test";

import { toClusterAssignment } from "./copy-rules.ts";

test("an assignment has the version of each member that reports one", () => {
  const idle = { name: "idle", version: "1.2.3", build: "abc" };
  const { members } = toClusterAssignment({ replicas: 1, holders: [], members: [idle, { name: "old" }] });
  assert.deepEqual(members, [
    { ...idle, status: "up" },
    { name: "old", status: "up" },
  ]);
});
