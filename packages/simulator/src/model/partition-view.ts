/** Converts the placement, the links and the deferred tasks of the model and of the product to comparable fields. */

import type { OwnPartition, Tables } from "@holdfast/engine";

import { textOf } from "./formatting.ts";
import { linkTo, otherPartitions } from "./links.ts";
import type { ModelState } from "./model-state.ts";
import type { ModelTask } from "./partition-state.ts";

type Parts = Record<string, string | number | undefined>;

export function modelPartitionParts(state: ModelState): Parts {
  const parts = placementParts(state.placement, state.configVersion);
  for (const to of otherPartitions(state)) {
    const { acknowledged, outbox, received } = linkTo(state, to);
    parts[`link to ${to}`] = textOf({ acknowledged, sent: acknowledged + outbox.length, received });
  }
  return { ...parts, "deferred tasks": tasksText(state.tasks) };
}

export function partitionRowParts({ partitions, tasks }: Tables): Parts {
  const parts = placementParts(partitions.placement, partitions.configVersion);
  for (const to of partitions.others) {
    const { head, tail, received } = partitions.link(to);
    parts[`link to ${to}`] = textOf({ acknowledged: head - 1, sent: tail - 1, received });
  }
  const deferred = [...tasks.all()].flatMap(([, { tasks: page, by }]) =>
    page.flatMap((task) => (task === undefined ? [] : { task, by })),
  );
  return { ...parts, "deferred tasks": tasksText(deferred) };
}

function placementParts(placement: OwnPartition | undefined, configVersion: number): Parts {
  return {
    placement: placement && `${placement.partition} of ${placement.count}`,
    "configuration changes": configVersion,
  };
}

function tasksText(tasks: ReadonlyArray<Omit<ModelTask, "stack">>): string {
  return textOf(tasks.map(({ task, by }) => textOf({ ...task, by })).toSorted());
}
