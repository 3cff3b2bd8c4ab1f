import assert from "node:assert/strict";
import { createHash, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { test } from "node:test";

import {
  encodeBase64Url,
  encodeValue,
  formatPublicKey,
  formatSignature,
  FRAMES_MEDIA_TYPE,
  FrameWriter,
  MessageType,
  SIGNATURE_HEADER,
  signedRequestText,
  type SignatureClaims,
} from "@holdfast/protocol";

import { service } from "../services/service.ts";
import { startMessage } from "../testing/messages.ts";
import { fetchHandler } from "./fetch-handler.ts";

const { privateKey, publicKey } = generateKeyPairSync("ed25519");
const key = formatPublicKey(Buffer.from(publicKey.export({ format: "jwk" }).x ?? "", "base64url"));

let runs = 0;
const tested = service("tested", {
  run: async () => {
    runs += 1;
  },
});
const handle = fetchHandler([tested], { identityKeys: [key], identityAuthorities: ["app.example"] });

type Change = {
  readonly claims?: Partial<SignatureClaims>;
  readonly body?: Uint8Array<ArrayBuffer>;
  readonly url?: string;
  readonly signature?: string;
};

const URL_SIGNED = "https://app.example/api/holdfast/invoke/tested/run?zone=a";

function attempt(): Uint8Array<ArrayBuffer> {
  const writer = new FrameWriter();
  writer.appendMessage(1, startMessage());
  writer.appendMessage(1, { type: MessageType.Input, headers: [], value: encodeValue(1) });
  return writer.take() as Uint8Array<ArrayBuffer>;
}

/** Returns a request that is signed for `URL_SIGNED` and the body from `attempt`, with `change` applied. */
function signed(change: Change = {}): Request {
  const body = attempt();
  const issuedAt = Date.now();
  const claims: SignatureClaims = {
    key,
    deployment: "dp_1",
    issuedAt,
    expiresAt: issuedAt + 60_000,
    nonce: encodeBase64Url(randomBytes(16)),
    bodyHash: encodeBase64Url(createHash("sha256").update(body).digest()),
    channel: "",
    ...change.claims,
  };
  const { host, pathname, search } = new URL(URL_SIGNED);
  const text = signedRequestText({ method: "POST", authority: host, path: pathname + search }, claims);
  const signature = formatSignature(claims, sign(null, Buffer.from(text), privateKey));
  return new Request(change.url ?? URL_SIGNED, {
    method: "POST",
    headers: { "content-type": FRAMES_MEDIA_TYPE, [SIGNATURE_HEADER]: change.signature ?? signature },
    body: change.body ?? body,
  });
}

async function answerTo(request: Request): Promise<string> {
  const response = await handle(request);
  return `${response.status} ${await response.text()}`;
}

test("an attempt signed with a trusted key runs exactly once", async () => {
  const request = signed();
  const again = request.clone();
  assert.match(await answerTo(request), /^200 /);
  assert.equal(runs, 1);
  assert.match(await answerTo(again), /^401 .*replay of an earlier request/);
  assert.equal(runs, 1);
});

test("an untrusted or tampered request runs nothing", async () => {
  const before = runs;
  const old = Date.now() - 300_000;
  const other = attempt();
  other[other.length - 1] = 0x32;
  const refused: ReadonlyArray<readonly [Change, RegExp]> = [
    [{ signature: "" }, /not in the version 1 format/],
    [{ claims: { key: formatPublicKey(randomBytes(32)) } }, /not in identityKeys/],
    [{ body: other }, /body does not match the signature/],
    [{ claims: { deployment: "dp_2" } }, /not signed for deployment/],
    [{ claims: { issuedAt: old, expiresAt: old + 60_000 } }, /signature expired/],
    [{ url: URL_SIGNED.replace("zone=a", "zone=b") }, /signature is invalid/],
    [{ url: URL_SIGNED.replace("app.example", "elsewhere.example") }, /not in identityAuthorities/],
  ];
  for (const [change, reason] of refused) {
    const answer = await answerTo(signed(change));
    assert.match(answer, /^401 /);
    assert.match(answer, reason);
  }
  const unsigned = new Request("https://app.example/api/holdfast/discover");
  assert.match(await answerTo(unsigned), /^401 .*not signed/);
  assert.equal(runs, before);
});

test("a malformed key is rejected when the handler is created", () => {
  assert.throws(
    () => fetchHandler([tested], { identityKeys: ["secret"] }),
    /"secret".*not an engine's public key/,
  );
});

test("if a framework removes a prefix, the signature must cover the configured base path", async () => {
  const status = async (basePath: string, mountPath: string): Promise<number> => {
    const url = URL_SIGNED.replace("/api/holdfast", mountPath);
    const response = await fetchHandler([tested], { identityKeys: [key], basePath })(signed({ url }));
    await response.arrayBuffer();
    return response.status;
  };
  for (const mountPath of ["/api/holdfast", "/holdfast", ""])
    assert.equal(await status("/api/holdfast/", mountPath), 200);
  assert.equal(await status("/staging/holdfast", "/holdfast"), 401);
  assert.equal(await status("/staging/api/holdfast", "/api/holdfast"), 401);
  assert.equal(await status("/in", ""), 401, "the route also starts with /in");
  assert.equal(await status("/api/holdfast", "/other"), 404);
});

test("without identityKeys, a client cannot omit a part of the base path", async () => {
  const open = fetchHandler([tested], { basePath: "/api/holdfast" });
  const url = URL_SIGNED.replace("/api", "");
  assert.equal((await open(signed({ url }))).status, 404);
  // A catch-all route of Next.js receives this request.
  assert.equal((await open(Object.assign(signed({ url }), { nextUrl: new URL(url) }))).status, 404);
});
