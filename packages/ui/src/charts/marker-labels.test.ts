import assert from "node:assert/strict";
import { test } from "node:test";

import { layOutChartMarkers } from "./marker-labels.ts";

const INTERVALS = { from: 0, to: 400, stepMs: 10 };
const placed = (times, name = "v") =>
  layOutChartMarkers(
    INTERVALS,
    times.map((at) => ({ at, name: `${name}${at}` })),
    400,
  );

test("a marker has its own label if there is room, and shares one otherwise", () => {
  assert.deepEqual(
    placed([-5, 100, 110, 380, 390, 500]).map(({ x, side, label }) => [
      Math.round(x),
      label && `${label} ${side}`,
    ]),
    [
      [390, "v380, v390 before"],
      [380, undefined],
      [110, "v110 after"],
      [100, "v100 before"],
    ],
  );
});

test("a shared label counts the names that do not fit, instead of cutting some of them off", () => {
  assert.deepEqual(
    placed([386, 387, 388, 389], "release-").map(({ label }) => label),
    ["4 changes", undefined, undefined, undefined],
  );
});

test("labels stay inside the chart, never overlap, and no marker is lost", () => {
  for (let spacing = 1; spacing < 300; spacing += 7) {
    for (const name of ["v", "a very long name of a release ".repeat(3)]) {
      const times = Array.from({ length: Math.ceil(400 / spacing) }, (_, index) => index * spacing);
      const all = placed(times, name);
      assert.equal(all.length, times.length);
      const edges = all
        .filter(({ label }) => label !== undefined)
        .flatMap(({ x, side, room }) => (side === "after" ? [x + room, x] : [x, x - room]));
      assert.deepEqual(
        [400, ...edges, 0],
        [400, ...edges, 0].toSorted((a, b) => b - a),
      );
    }
  }
});
