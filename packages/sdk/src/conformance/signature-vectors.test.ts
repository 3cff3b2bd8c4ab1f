import assert from "node:assert/strict";
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  sign,
  type KeyObject,
} from "node:crypto";
import { test } from "node:test";

import {
  channelHkdfInfo,
  formatSignature,
  signedRequestText,
  type SignatureClaims,
  type SignedRequestParts,
} from "@holdfast/protocol";
import { readProtocolVectors } from "@holdfast/testkit/protocol-schema";

import { SignatureClaimsValidator } from "../endpoint/signature-claims.ts";
import { SignedChannelVerifier } from "../node/channel-verifier.ts";
import { EngineAuthenticator } from "../node/engine-authentication.ts";
import { fromHex, toHex } from "./testing/hex.ts";

type Request = { name: string; request: SignedRequestParts; header: string };
type ChannelField =
  | "signedText"
  | "serverPrivateKey"
  | "serverShare"
  | "endpointPrivateKey"
  | "endpointShare"
  | "sharedSecret"
  | "salt"
  | "info"
  | "key";

const { privateKeySeed, publicKey, requests, verifications, channel } = readProtocolVectors("signatures") as {
  privateKeySeed: string;
  publicKey: string;
  requests: Array<Request & { body: string; claims: SignatureClaims; signedText: string }>;
  verifications: Array<Request & { now: number; isValid: boolean }>;
  channel: Record<ChannelField, string> & {
    records: Array<{ payload: string; record: string }>;
    invalidStreams: Array<{ name: string; stream: string }>;
  };
};

/** The PKCS #8 encodings that precede a raw private key. */
const ED25519_PREFIX = "302e020100300506032b657004220420";
const X25519_PREFIX = "302e020100300506032b656e04220420";

function importPrivateKey(hex: string): KeyObject {
  return createPrivateKey({ key: Buffer.from(hex, "hex"), format: "der", type: "pkcs8" });
}

test("signed requests match the vectors", () => {
  const key = importPrivateKey(ED25519_PREFIX + privateKeySeed);
  for (const { name, request, body, claims, signedText, header } of requests) {
    assert.equal(createHash("sha256").update(fromHex(body)).digest("base64url"), claims.bodyHash, name);
    assert.equal(signedRequestText(request, claims), signedText, name);
    assert.equal(formatSignature(claims, sign(null, Buffer.from(signedText), key)), header, name);
    const read = new SignatureClaimsValidator([publicKey], undefined, () => claims.issuedAt).read(
      request,
      header,
      body !== "",
    );
    assert.deepEqual(read.ok && read.claims, claims, name);
  }
});

test("the SDK accepts exactly the valid signatures, and each only once", () => {
  for (const { name, request, header, now, isValid } of verifications) {
    const authenticator = new EngineAuthenticator([publicKey], undefined, () => now);
    assert.equal(authenticator.verify(request, header).ok, isValid, name);
    assert.equal(authenticator.verify(request, header).ok, false, name);
  }
});

test("the channel key follows from the key shares and the signed text", () => {
  const server = importPrivateKey(X25519_PREFIX + channel.serverPrivateKey);
  const endpoint = importPrivateKey(X25519_PREFIX + channel.endpointPrivateKey);
  assert.equal(server.export({ format: "jwk" }).x, channel.serverShare);
  assert.equal(endpoint.export({ format: "jwk" }).x, channel.endpointShare);
  const secret = diffieHellman({ privateKey: endpoint, publicKey: createPublicKey(server) });
  const salt = createHash("sha256").update(channel.signedText).digest();
  const info = channelHkdfInfo(channel.endpointShare);
  const key = new Uint8Array(hkdfSync("sha256", secret, salt, info, 32));
  assert.deepEqual(
    [toHex(secret), toHex(salt), info, toHex(key)],
    [channel.sharedSecret, channel.salt, channel.info, channel.key],
  );
});

test("the SDK accepts the records and rejects the invalid streams", () => {
  const verifier = new SignedChannelVerifier(fromHex(channel.key));
  for (const { payload, record } of channel.records)
    assert.deepEqual(verifier.push(fromHex(record)).map(toHex), [payload]);
  for (const { name, stream } of channel.invalidStreams)
    assert.throws(() => new SignedChannelVerifier(fromHex(channel.key)).push(fromHex(stream)), Error, name);
});
