import assert from "node:assert/strict";
import { test } from "node:test";

import { partitions, partitionsOnMysql, partitionsOnNats } from "../experiments/partitioned-clusters.ts";
import { partitionRounds } from "./partition-rotation.ts";

const BACKENDS = [partitions, partitionsOnMysql, partitionsOnNats];

const withEveryFault = (version) =>
  BACKENDS.filter((each) => partitionRounds(each, version).full === undefined).map(({ name }) => name);

test("the backend that runs every partition fault changes with each minor version", () => {
  assert.deepEqual(["0.7.0", "0.8.0", "0.9.0", "0.10.0", "1.0.0", "1.1.0"].map(withEveryFault), [
    ["partitions-mysql"],
    ["partitions-nats"],
    ["partitions"],
    ["partitions-mysql"],
    ["partitions-mysql"],
    ["partitions-nats"],
  ]);
});

test("patch releases and prereleases keep the backend of their minor version", () => {
  for (const version of ["0.7.1", "0.7.12", "0.7.0-team.1"])
    assert.deepEqual(withEveryFault(version), ["partitions-mysql"], version);
});

test("the current version runs every fault on one backend, and three rounds otherwise", () => {
  const rounds = BACKENDS.map((each) => partitionRounds(each));
  assert.deepEqual(
    rounds.flatMap(({ full }) => full ?? []),
    [3, 3],
  );
  assert.deepEqual(
    rounds.map(({ sample }) => sample),
    [3, 3, 3],
  );
});
