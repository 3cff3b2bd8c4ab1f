/** An in-memory server-side socket. The test pushes incoming data, and outgoing data is recorded. */
import type { Socket } from "node:net";
import { Duplex } from "node:stream";

export class InMemorySocket extends Duplex {
  readonly #sent: Buffer[] = [];

  constructor() {
    super({ allowHalfOpen: true });
    // The server that owns the socket has its own listener. This one prevents a crash if an error occurs while ownership is
    // being transferred.
    this.on("error", () => {});
  }

  /** All data sent so far. */
  get sent(): string {
    return Buffer.concat(this.#sent).toString("latin1");
  }

  get asSocket(): Socket {
    return this as unknown as Socket;
  }

  destroySoon(): void {
    if (this.writableFinished) this.destroy();
    else this.end(() => this.destroy());
  }

  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#sent.push(chunk);
    done();
  }
}
