/**
 * A broker for one topic that serves the requests of a subscription from memory. Unlike a real broker, it starts immediately,
 * and can report any partition as leaderless or failed. The long tests cover the same requests with a real broker.
 */
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

import { createRecordsBatch, Reader, Writer } from "@platformatic/kafka";

const [FETCH, LIST_OFFSETS, METADATA, OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR] = [1, 2, 3, 8, 9, 10];
const [EARLIEST, LATEST] = [-2n, -1n];
const [LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER] = [5, 6];
const EMPTY_FETCH_MS = 20;

type FakeRecord = {
  readonly key?: string;
  readonly value: string | Buffer | null;
  readonly headers?: Readonly<Record<string, string | Buffer>>;
};

/** Each batch has one record, so a batch's index is its offset. */
type FakePartition = { batches: Buffer[]; hasLeader: boolean; errorCode: number };

/** Listens on a loopback port until the test ends, and returns the address. */
export async function listen(t, onSocket: (socket: Socket) => void): Promise<string> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket.on("error", () => {}));
    onSocket(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export class FakeBroker {
  address = "";
  readonly #topicId = randomUUID();
  readonly partitions: FakePartition[];
  /** By group and partition, as "GROUP/PARTITION". */
  readonly commits = new Map<string, { offset: bigint; metadata: string | null }>();

  private constructor(count: number) {
    this.partitions = Array.from({ length: count }, () => ({ batches: [], hasLeader: true, errorCode: 0 }));
  }

  static async start(t, partitions = 1): Promise<FakeBroker> {
    const broker = new FakeBroker(partitions);
    broker.address = await listen(t, (socket) => void broker.#serve(socket).catch(() => socket.destroy()));
    return broker;
  }

  produce(partition: number, ...records: FakeRecord[]): void {
    const { batches } = this.partitions[partition];
    for (const { key, value, headers = {} } of records) {
      const message = {
        topic: "",
        ...(key === undefined ? {} : { key: Buffer.from(key) }),
        value: (value === null ? null : Buffer.from(value)) as Buffer,
        headers: new Map(
          Object.entries(headers).map(([name, text]) => [Buffer.from(name), Buffer.from(text)]),
        ),
      };
      const batch = Buffer.from(createRecordsBatch([message]).buffer);
      batch.writeBigInt64BE(BigInt(batches.length));
      batches.push(batch);
    }
  }

  async #serve(socket: Socket): Promise<void> {
    let bytes = Buffer.alloc(0);
    for await (const chunk of socket) {
      bytes = Buffer.concat([bytes, chunk]);
      while (bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE()) {
        const request = Reader.from(bytes.subarray(4));
        bytes = bytes.subarray(4 + bytes.readInt32BE());
        const [key, id] = [request.readInt16(), request.skip(2).readInt32()];
        request.readString(false);
        request.readTaggedFields();
        // Every response starts with the throttle time.
        const response = Writer.create().appendInt32(id).appendTaggedFields().appendInt32(0);
        await this.#respond(key, request, response);
        socket.write(response.appendTaggedFields().prependLength().buffer);
      }
    }
  }

  async #respond(key: number, request: Reader, response: Writer): Promise<void> {
    const [host, port] = this.address.split(":");
    const appendAddress = (): Writer => response.appendInt32(1).appendString(host).appendInt32(Number(port));
    if (key === FETCH) await this.#fetch(request, response);
    else if (key === LIST_OFFSETS) this.#listOffsets(request, response);
    else if (key === OFFSET_COMMIT) this.#commit(request, response);
    else if (key === OFFSET_FETCH) this.#committed(request, response);
    else if (key === FIND_COORDINATOR)
      response.appendArray([""], () => {
        response.appendString("");
        appendAddress().appendInt16(0).appendString(null);
      });
    else if (key === METADATA) {
      response.appendArray([""], () => appendAddress().appendString(null));
      response.appendString("fake").appendInt32(1);
      response.appendArray([""], () => this.#describeTopic(response));
    } else throw new Error(`unexpected request ${key}`);
  }

  #describeTopic(response: Writer): void {
    response.appendInt16(0).appendString("topic").appendUUID(this.#topicId).appendBoolean(false);
    response.appendArray(this.partitions, (_, { hasLeader }, index) => {
      response.appendInt16(hasLeader ? 0 : LEADER_NOT_AVAILABLE).appendInt32(index);
      response.appendInt32(hasLeader ? 1 : -1).appendInt32(0);
      // The lists of replicas are empty.
      response.append(Buffer.from([1, 1, 1]));
    });
    response.appendInt32(0);
  }

  /** Like a real broker, it always includes the first batch, and then observes the limits of the request. */
  async #fetch(request: Reader, response: Writer): Promise<void> {
    let room = request.skip(12).readInt32();
    const readPartition = () => ({
      index: request.readInt32(),
      offset: Number(request.skip(4).readInt64()),
      bytesMax: request.skip(12).readInt32(),
    });
    const [wanted] = request.skip(9).readArray(() => request.skip(16).readArray(readPartition));
    let isEmpty = true;
    response.appendInt16(0).appendInt32(0);
    response.appendArray([""], () =>
      response.appendUUID(this.#topicId).appendArray(wanted, (_, { index, offset, bytesMax }) => {
        const { batches, hasLeader } = this.partitions[index];
        const errorCode = hasLeader ? this.partitions[index].errorCode : NOT_LEADER_OR_FOLLOWER;
        const rest = errorCode === 0 ? batches.slice(offset) : [];
        const size = Math.max(isEmpty ? (rest[0]?.length ?? 0) : 0, Math.min(room, bytesMax));
        const bytes = Buffer.concat(rest).subarray(0, size);
        room -= bytes.length;
        isEmpty &&= bytes.length === 0;
        response.appendInt32(index).appendInt16(errorCode).append(Buffer.alloc(24));
        response.appendUnsignedVarInt(0).appendInt32(-1).appendBytes(bytes);
      }),
    );
    if (isEmpty) await sleep(EMPTY_FETCH_MS);
  }

  #listOffsets(request: Reader, response: Writer): void {
    const [wanted] = request.skip(5).readArray(() => {
      request.readString();
      return request.readArray(() => ({ index: request.readInt32(), time: request.skip(4).readInt64() }));
    });
    response.appendArray([""], () =>
      response.appendString("topic").appendArray(wanted, (_, { index, time }) => {
        const { batches, errorCode } = this.partitions[index];
        // The timestamp of a batch's first record is at byte 27.
        const byTime = batches.findIndex((batch) => batch.readBigInt64BE(27) >= time);
        const offset = time === EARLIEST ? 0 : time === LATEST ? batches.length : byTime;
        response.appendInt32(index).appendInt16(errorCode).appendInt64(-1n);
        response.appendInt64(BigInt(offset)).appendInt32(0);
      }),
    );
  }

  #commit(request: Reader, response: Writer): void {
    const group = request.readString();
    request.skip(4).readString();
    request.readNullableString();
    request.readArray(() => {
      request.readString();
      request.readArray(() =>
        this.commits.set(`${group}/${request.readInt32()}`, {
          offset: request.readInt64(),
          metadata: request.skip(4).readNullableString(),
        }),
      );
    });
    response.appendArray([], () => {});
  }

  #committed(request: Reader, response: Writer): void {
    const group = request.skip(1).readString();
    const appendPartition = (_, _partition, index): void => {
      const { offset = -1n, metadata = null } = this.commits.get(`${group}/${index}`) ?? {};
      response.appendInt32(index).appendInt64(offset).appendInt32(-1).appendString(metadata).appendInt16(0);
    };
    response.appendArray([""], () =>
      response
        .appendString(group)
        .appendArray([""], () => response.appendString("topic").appendArray(this.partitions, appendPartition))
        .appendInt16(0),
    );
  }
}
