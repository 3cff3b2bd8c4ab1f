import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { PodCapacityPlanner, planPodReservation } from "./capacity.ts";
import { replicaCountPatch, withK8sReplicaCount } from "./reconciler.ts";
import { FakeNamespace } from "./testing/fake-namespace.ts";

const terms = (count, min, max) => ({ count, autoscaler: max && { min, max }, minReadyMs: 0 });
const live = (count, replicas, isAutoscaled, running = replicas) => ({
  count,
  replicas,
  isAutoscaled,
  running,
});

describe("the size of a new version", () => {
  for (const [name, next, previous, expected] of [
    ["follows the autoscaler of the live one", terms(1, 1, 10), live(1, 5, true), [5, 5]],
    ["stays below the new maximum", terms(1, 1, 3), live(1, 5, true), [3, 3]],
    ["is the new minimum if that is higher", terms(1, 6, 10), live(1, 5, true), undefined],
    ["follows manual scaling", terms(2), live(2, 5, false), [5, 5]],
    ["ignores manual scaling below instances", terms(2), live(2, 0, false), undefined],
    ["is a changed instances", terms(1), live(2, 5, false), undefined],
    ["is a lower instances if the autoscaler was idle", terms(2, 2, 10), live(4, 4, true), undefined],
    ["is instances when the autoscaler is removed", terms(1), live(1, 5, true), undefined],
    ["is kept when an autoscaler is added", terms(1, 1, 10), live(4, 4, false), [4, 4]],
    ["is zero for a worker that is turned off", terms(0), live(0, 2, false), undefined],
    ["does not wait for pods that the live one lacks too", terms(1, 1, 10), live(1, 8, true, 3), [8, 3]],
  ])
    it(name, () => {
      const reservation = planPodReservation(next, previous);
      assert.deepEqual(reservation && [reservation.replicas, reservation.required], expected);
    });
});

describe("the capacity of a worker with an autoscaler", () => {
  const [old, next] = ["shop-1", "shop-2"].map((deployment) => ({
    name: deployment,
    role: "worker",
    spec: { deployment, worker: "mail", files: "production" },
  }));
  function scaledTo(replicas) {
    const namespace = new FakeNamespace();
    const open = (memory) =>
      new PodCapacityPlanner(namespace, () => terms(1, 1, 10), JSON.parse(JSON.stringify(memory)));
    const capacity = open({ sizes: {}, reservations: {} });
    namespace.objects.Deployment = [{ metadata: { name: "shop-1" }, spec: { replicas } }];
    capacity.follow(input("shop-1", old), 0);
    namespace.objects.Deployment = [];
    return { namespace, capacity, open };
  }
  const input = (id, ...programs) => ({
    programs,
    live: id ? { production: id } : {},
    isAwaited: () => false,
  });

  it("is remembered after its predecessor stops and Slipway restarts, and is reserved for a minute", () => {
    const { namespace, capacity, open } = scaledTo(4);
    capacity.follow(input("shop-1"), 0);
    const restarted = open(capacity.memory);
    restarted.follow(input("shop-2", next), 0);
    assert.partialDeepStrictEqual(restarted.sizeOf(next), { replicas: 4, isReserved: true });
    namespace.objects.Deployment = [{ metadata: { name: "shop-2" }, spec: { replicas: 4 } }];
    const reserved = [0, 59_000, 60_000].map((now) => {
      restarted.follow(input("shop-2", next), now);
      return restarted.sizeOf(next).isReserved;
    });
    assert.deepEqual(reserved, [true, true, false]);
  });

  it("is reserved for a minute after a switch to a warm version that already has enough pods", () => {
    const { namespace, capacity } = scaledTo(4);
    namespace.objects.Deployment = [old, next].map(({ name }) => ({
      metadata: { name },
      spec: { replicas: 4 },
    }));
    const reservedAt = (now, program) => {
      capacity.follow(input(program.name, old, next), now);
      return capacity.sizeOf(program).isReserved && capacity.sizeOf(program).replicas;
    };
    assert.deepEqual(
      [reservedAt(0, next), reservedAt(59_000, next), reservedAt(60_000, next)],
      [4, 4, false],
    );
    assert.deepEqual(
      [reservedAt(61_000, old), reservedAt(120_000, old), reservedAt(121_000, old)],
      [4, 4, false],
    );
  });

  it("is restored when the successor fails", () => {
    const { capacity } = scaledTo(4);
    capacity.follow(input("shop-1"), 0);
    capacity.follow(input("shop-1", old), 0);
    assert.equal(capacity.sizeOf(old).replicas, 4);
  });

  it("is forgotten when the environment stops", () => {
    const { capacity } = scaledTo(4);
    capacity.follow(input(undefined), 0);
    capacity.follow(input("shop-1", old), 0);
    assert.equal(capacity.sizeOf(old).replicas, 1);
  });
});

it("an autoscaler gets its own minimum back when a reservation ends, and keeps manual changes", () => {
  const desired = { kind: "HorizontalPodAutoscaler", metadata: {}, spec: { minReplicas: 1, maxReplicas: 9 } };
  const size = { replicas: 4, isReserved: true };
  const existing = withK8sReplicaCount({ ...desired, spec: { minReplicas: 1, maxReplicas: 20 } }, size);
  assert.equal(replicaCountPatch(withK8sReplicaCount(desired, size), existing, size), undefined);
  const released = replicaCountPatch(desired, existing, { replicas: 1, isReserved: false });
  assert.deepEqual(released.spec, { minReplicas: 1, maxReplicas: 20 });
  assert.equal(replicaCountPatch(desired, { ...released, spec: { minReplicas: 7 } }, size), undefined);
});
