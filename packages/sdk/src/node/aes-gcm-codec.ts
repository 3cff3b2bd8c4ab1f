/**
 * Encrypts values in the handler's process, so that the engine, its disk and its backups contain only ciphertext for them.
 * docs/guides/encryption.md lists what stays unencrypted.
 *
 * The stored form is JSON, so that every component that forwards values (ingress, admin API, clients) can handle it:
 *     ["$encrypted","v1","<key id>","<nonce, ciphertext and tag in base64>"]
 *
 * Outputs have a fifth item, the writer's full `ValuePlace`, because a reader may know only part of it. The form is an array
 * because the plain encoding leaves arrays unchanged, so a caller that has the key can pass the stored form as an ordinary
 * input.
 */
import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";

import { decodeValue, encodeValue, warnOfUnknownOptions } from "@holdfast/protocol";

import { PauseError, UnencryptedValueError } from "../errors.ts";
import type { AesGcmCodecOptions } from "../node-options.ts";
import type { ValueCodec, ValuePlace } from "../replay/environment.ts";

const TAG = "$encrypted";
const VERSION = "v1";
const ALGORITHM = "aes-256-gcm";
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const KEY_ID = /^[A-Za-z0-9._-]{1,64}$/;

/**
 * Creates a codec that encrypts every value with AES-256-GCM and binds the value to its location (`ValuePlace`). A value
 * that was moved to another step, handler or key cannot be decrypted. Neither can an output that is read with the id of
 * another invocation. The location of an input does not include the invocation, so swapping two inputs for the same handler
 * and key is not detected.
 *
 * @throws TypeError if a key is not 32 bytes long, an id is invalid, or `current` is not one of the ids.
 * @example
 * await serve({ services, codec: aesGcmCodec({ keys: { "2026-11": newKey, "2026-05": oldKey }, current: "2026-11" }) });
 */
export function aesGcmCodec(options: AesGcmCodecOptions): ValueCodec {
  warnOfUnknownOptions(options, { keys: true, current: true, acceptPlain: true }, "aesGcmCodec");
  return new AesGcmCodec(options);
}

class AesGcmCodec implements ValueCodec {
  readonly isRandomized = true;
  readonly #keys: ReadonlyMap<string, Uint8Array>;
  readonly #currentId: string;
  readonly #current: Uint8Array;
  readonly #plain: ReadonlySet<ValuePlace["kind"]>;

  constructor({ keys, current, acceptPlain }: AesGcmCodecOptions) {
    this.#keys = new Map(Object.entries(keys).map(([id, key]) => [id, checkedKey(id, key)]));
    const currentKey = this.#keys.get(current);
    if (currentKey === undefined)
      throw new TypeError(`aesGcmCodec: the current key ${JSON.stringify(current)} is not in keys`);
    this.#currentId = current;
    this.#current = currentKey;
    this.#plain = new Set(acceptPlain);
  }

  encode(value: unknown, root: string, place: ValuePlace): Uint8Array {
    const plain = encodeValue(value, root);
    const where = encodeLocation(place);
    const nonce = place.kind === "input" ? this.#inputNonce(where, plain) : randomBytes(NONCE_BYTES);
    const cipher = createCipheriv(ALGORITHM, this.#current, nonce);
    cipher.setAAD(associatedData(this.#currentId, where));
    const sealed = Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
    const items = [TAG, VERSION, this.#currentId, sealed.toString("base64")];
    if (place.kind === "output") items.push(where);
    return new TextEncoder().encode(JSON.stringify(items));
  }

  /**
   * Derives the nonce from the encryption key, the location and the value, so that equal inputs for the same handler and
   * object key have equal ciphertext. The engine compares the ciphertext when two calls have the same idempotency key. A
   * nonce repeats only if the encryption key, location and value are all equal, so it reveals nothing beyond that equality.
   */
  #inputNonce(where: string, plain: Uint8Array): Uint8Array {
    const nonceKey = createHmac("sha256", this.#current).update("nonce of inputs").digest();
    const digest = createHmac("sha256", nonceKey).update(`${where.length}:${where}`).update(plain).digest();
    return digest.subarray(0, NONCE_BYTES);
  }

  decode(bytes: Uint8Array, place: ValuePlace): unknown {
    const envelope = readEnvelope(bytes);
    if (envelope === undefined) {
      if (this.#plain.has(place.kind)) return decodeValue(bytes);
      throw new UnencryptedValueError(
        `${locationName(place)} is not encrypted, but this handler accepts only encrypted values. ` +
          `To accept it from callers without a key, pass acceptPlain: ["${place.kind}"] to aesGcmCodec.`,
      );
    }
    const key = this.#keys.get(envelope.keyId);
    if (key === undefined) {
      throw new PauseError(
        `${locationName(place)} is encrypted with the key "${envelope.keyId}", which this handler does not have. ` +
          "Add the key to the options of aesGcmCodec and resume the invocation. If the key was destroyed on purpose, the value is lost: kill the invocation.",
      );
    }
    // Only outputs can be read with a partial location. For all other values the location must match exactly, so a scoped
    // value cannot be read as an unscoped one.
    const where = (place.kind === "output" ? envelope.where : undefined) ?? encodeLocation(place);
    const plain = matchesLocation(where, place) ? open(key, envelope, where) : undefined;
    if (plain !== undefined) return decodeValue(plain);
    throw new PauseError(
      `${locationName(place)} cannot be decrypted with the key "${envelope.keyId}". The value was modified or copied from another location, ` +
        "or the key id now refers to a different key.",
    );
  }
}

type Envelope = { readonly keyId: string; readonly sealed: Uint8Array; readonly where: string | undefined };

function readEnvelope(bytes: Uint8Array): Envelope | undefined {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString("utf8");
  if (!text.includes(`"${TAG}"`)) return undefined;
  let items: unknown;
  try {
    items = JSON.parse(text);
  } catch {
    // The value is not JSON, so it is not encrypted. If plain values are accepted here, decoding reports the error.
    return undefined;
  }
  if (!Array.isArray(items) || items.some((item) => typeof item !== "string")) return undefined;
  const [tag, version, keyId, sealed, where] = items as readonly string[];
  if (tag !== TAG || version !== VERSION || keyId === undefined || sealed === undefined) return undefined;
  return { keyId, sealed: Buffer.from(sealed, "base64"), where };
}

function open(key: Uint8Array, { keyId, sealed }: Envelope, where: string): Uint8Array | undefined {
  if (sealed.length < NONCE_BYTES + TAG_BYTES) return undefined;
  const end = sealed.length - TAG_BYTES;
  const decipher = createDecipheriv(ALGORITHM, key, sealed.subarray(0, NONCE_BYTES), {
    authTagLength: TAG_BYTES,
  });
  decipher.setAAD(associatedData(keyId, where));
  decipher.setAuthTag(sealed.subarray(end));
  try {
    return Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, end)), decipher.final()]);
  } catch {
    // Authentication failed. The crypto library gives no reason, so the caller builds the error from the value's location.
    return undefined;
  }
}

function associatedData(keyId: string, where: string): Uint8Array {
  return new TextEncoder().encode(`holdfast value ${VERSION}\n${keyId}\n${where}`);
}

/** Serializes the location. The fields are sorted, so that equal locations produce equal strings. */
function encodeLocation(place: ValuePlace): string {
  return JSON.stringify(Object.entries(place).toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns true if the location that the writer stored matches every field that the reader knows. */
function matchesLocation(where: string, place: ValuePlace): boolean {
  let written: unknown;
  try {
    written = JSON.parse(where);
  } catch {
    // Not written by this codec.
    return false;
  }
  if (!Array.isArray(written)) return false;
  const known = new Map(written.filter(Array.isArray) as Array<[unknown, unknown]>);
  return Object.entries(place).every(([field, value]) => known.get(field) === value);
}

function locationName(place: ValuePlace): string {
  switch (place.kind) {
    case "state":
    case "promise":
    case "signal":
    case "list":
    case "stream":
    case "event":
      return `The ${place.kind} ${JSON.stringify(place.name)}`;
    case "step":
      return `The result of a step (completion ${place.completionId})`;
    case "input":
      return `The input of ${place.service}/${place.handler}`;
    case "output":
      return "The output of a call";
    case "awakeable":
      return "The value of an awakeable";
  }
}

function checkedKey(id: string, key: Uint8Array): Uint8Array {
  if (!KEY_ID.test(id))
    throw new TypeError(
      `aesGcmCodec: invalid key id ${JSON.stringify(id)}; use up to 64 letters, digits, ".", "_" and "-"`,
    );
  if (!(key instanceof Uint8Array) || key.length !== KEY_BYTES)
    throw new TypeError(
      `aesGcmCodec: the key "${id}" must be ${KEY_BYTES} random bytes; generate one with crypto.randomBytes(${KEY_BYTES})`,
    );
  return key;
}
