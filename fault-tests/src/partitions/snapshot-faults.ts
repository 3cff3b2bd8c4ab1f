/** The faults that start from a snapshot of the database: restoring it, and running another server on it. */
import { randomUUID } from "node:crypto";

import { connectAdmin } from "@holdfast/client";
import { OPEN_STATUSES } from "@holdfast/protocol";
import { until, type EngineProcess } from "@holdfast/testkit";

import { Acknowledgements } from "../workload/acknowledgements.ts";
import { get, post } from "../workload/http.ts";
import type { Testbed } from "../workload/testbed.ts";
import { retryOnOverload } from "../workload/verifier.ts";
import { PARTITIONS, WAIT_OPTIONS, POLL, type PartitionedMember } from "./partitioned-member.ts";
import type { SharedStorage } from "./shared-storage.ts";

export type Installation = {
  readonly members: readonly [PartitionedMember, ...PartitionedMember[]];
  /** The server for the snapshot. It runs only during `runCopy`. */
  readonly copy: PartitionedMember;
  /** A fourth server for the live database. It joins only to make copies of partitions move. */
  readonly spare: PartitionedMember;
  readonly storage: SharedStorage;
  readonly testbed: Testbed;
};

/**
 * Takes a snapshot under load, continues until the bucket has newer checkpoints, and restores the snapshot. A restore discards the
 * history after its snapshot, so the verifier never sees that history. It checks everything before and after as one history.
 */
export async function restoreDatabase({ members, storage, testbed }: Installation): Promise<void> {
  await whileFrozen(members, async () => {
    await Promise.all(members.map((member) => member.abortLoad()));
    await storage.snapshot();
    testbed.verifier.seen.readNew();
  });
  for (const member of members) member.beginLoad(new Acknowledgements());
  await Promise.all(members.map((member) => member.responds()));
  await storage.untilCheckpointed();

  await Promise.all(members.map((member) => member.kill({ losesDisk: true })));
  await testbed.handlers.restart();
  testbed.verifier.seen.discardNew();
  await storage.restore();
  await Promise.all(members.map((member) => member.start()));
  for (const member of members) member.beginLoad();
  await testbed.verifier.checkAccepted(members[0].engine.ingressUrl, "all");
  await storage.untilCheckpointed();
}

/**
 * Runs a server on a snapshot while the cluster is under load. That server has the cluster's secrets and the addresses of its
 * leaders and handlers. A request that the cluster passes to it is lost when it stops, which the verifier reports.
 */
export async function runCopy({ members, copy, storage, testbed }: Installation): Promise<void> {
  const { engine } = members[0];
  // A copy would execute the in-flight invocations too, which the ledger cannot distinguish from a fault of the cluster.
  await Promise.all(members.map((member) => member.endLoad()));
  await untilIdle(engine);
  await whileFrozen(members, () => storage.snapshot());
  for (const member of members) member.beginLoad();
  await copy.start();

  const signal = AbortSignal.timeout(WAIT_OPTIONS.msMax);
  // The handlers would take a copy with the same name for a newer leader, so that copy gets only delayed work.
  const query = storage.databases.hasDistinctNames ? "" : "?delay=1d";
  const checkIsolation = async (): Promise<void> => {
    const path = `gate/${randomUUID()}`;
    const sent = await retryOnOverload(() =>
      post(`${copy.engine.ingressUrl}/${path}/run/send${query}`, { signal }),
    );
    const found = await retryOnOverload(() =>
      get(`${engine.ingressUrl}/restate/workflow/${path}/output`, signal),
    );
    if (sent.status !== 202) throw new Error(`The copy rejected ${path}: ${sent.status} ${sent.text}`);
    if (found.status !== 404)
      testbed.verifier.report({
        kind: "wrong",
        text: `${path} was sent to the copy, but the cluster returns ${found.status} ${found.text}`,
      });
  };
  await Promise.all(Array.from({ length: 5 * PARTITIONS }, checkIsolation));
  await storage.untilCheckpointed();
  await Promise.all(members.map((member) => member.responds()));
  await copy.kill({ losesDisk: true });
}

async function whileFrozen(members: readonly PartitionedMember[], work: () => Promise<void>): Promise<void> {
  for (const member of members) member.signal("SIGSTOP");
  await work();
  for (const member of members) member.signal("SIGCONT");
}

/** Waits until nothing is in flight. A gate whose client was interrupted still needs its promise. */
async function untilIdle({ adminUrl, ingressUrl }: EngineProcess): Promise<void> {
  const admin = connectAdmin({ adminUrl });
  const isIdle = async (): Promise<boolean> => {
    // The request fails while a leader is changing.
    const page = await admin.invocations.list({ status: OPEN_STATUSES }).catch(() => undefined);
    for (const { service, key } of page?.items ?? [])
      if (service === "gate")
        await post(`${ingressUrl}/restate/promises/gate/${key}/go/resolve`, { body: key });
    return page?.items.length === 0 && page.nextCursor === undefined;
  };
  await until(isIdle, "all invocations to complete", POLL);
}
