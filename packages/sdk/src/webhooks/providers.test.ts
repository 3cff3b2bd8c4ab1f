import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { describe, test } from "node:test";

import { handler, hmacMatches, inProcessEndpoint, raw, service, workflow } from "../index.ts";
import { verifyGitHub, verifyStandardWebhook, verifyStripe } from "./providers.ts";

const NOW_S = 1_800_000_000;
const BODY = '{ "id": "evt_1", "name": "Zoë" }';
const [NEW, OLD, OTHER] = ["new", "old", "other"].map((word) => `whsec_${btoa(word.repeat(9))}`);
const mac = (secret, text, encoding) => createHmac("sha256", secret).update(text).digest(encoding);

const PROVIDERS = {
  "Standard Webhooks": {
    create: verifyStandardWebhook,
    id: /^msg_1$/,
    sign: (secrets, time) => ({
      "webhook-id": "msg_1",
      "webhook-timestamp": String(time),
      "webhook-signature": secrets
        .map(
          (secret) => `v1,${mac(Buffer.from(secret.slice(6), "base64"), `msg_1.${time}.${BODY}`, "base64")}`,
        )
        .join(" "),
    }),
  },
  Stripe: {
    create: verifyStripe,
    id: /^evt_1$/,
    sign: (secrets, time) => ({
      "stripe-signature": [
        `t=${time}`,
        ...secrets.map((secret) => `v1=${mac(secret, `${time}.${BODY}`, "hex")}`),
      ].join(),
    }),
  },
  GitHub: {
    create: verifyGitHub,
    id: /^guid-1\.[0-9a-f]{32}$/,
    sign: (secrets, _time) => ({
      "x-github-delivery": "guid-1",
      "x-hub-signature-256": `sha256=${mac(secrets.at(-1), BODY, "hex")}`,
    }),
  },
};

function requestOf(headers, body = BODY) {
  const bytes = new TextEncoder().encode(body);
  return {
    headers: new Map<string, string>(Object.entries(headers)),
    body: bytes,
    key: "",
    receivedAt: NOW_S * 1000,
  };
}

for (const [name, { create, sign, id }] of Object.entries(PROVIDERS)) {
  describe(name, () => {
    const accepts = async (headers, options = {}, body = BODY) =>
      (await create({ secret: [NEW, OLD], ...options })(requestOf(headers, body))).ok;

    test("accepts each configured secret, and returns the delivery ID", async () => {
      for (const secrets of [[NEW], [OLD], [OTHER, OLD]]) {
        const result = await create({ secret: [NEW, OLD] })(requestOf(sign(secrets, NOW_S)));
        assert.ok(result.ok);
        assert.match(result.id, id);
      }
    });

    test("rejects another secret, another body, and a missing or changed signed header", async () => {
      const headers = sign([NEW], NOW_S);
      assert.equal(await accepts(sign([OTHER], NOW_S)), false);
      assert.equal(await accepts(headers, {}, `${BODY}\n`), false);
      for (const [header, value] of Object.entries(headers)) {
        if (header === "x-github-delivery") continue;
        const { [header]: _removed, ...others } = headers as Record<string, string>;
        assert.equal(await accepts(others), false, header);
        for (const changed of [
          "",
          value.slice(0, -1),
          `${value}0`,
          value.replace(/\d/, (digit) => (digit === "2" ? "3" : "2")),
        ])
          assert.equal(await accepts({ ...headers, [header]: changed }), false, `${header}: ${changed}`);
      }
    });

    test("a missing or empty secret is an error that contains no secret", async () => {
      const isClear = (error) => /missing or empty/.test(error.message) && !error.message.includes(NEW);
      for (const secret of [undefined, "", " \n", [], [NEW, undefined], [NEW, ""]]) {
        assert.throws(() => create({ secret }), isClear);
        await assert.rejects(accepts(sign([NEW], NOW_S), { secret: () => secret }), isClear);
      }
    });

    if (name === "GitHub") return;
    test("compares the timestamp with the time of receipt, in both directions", async () => {
      const results = [-301, -300, 300, 301].map((offset) => accepts(sign([NEW], NOW_S + offset)));
      assert.deepEqual(await Promise.all(results), [false, true, true, false]);
      assert.equal(await accepts(sign([NEW], NOW_S - 301), { tolerance: "10m" }), true);
      assert.equal(await accepts(sign([NEW], "soon")), false);
    });
  });
}

test("Standard Webhooks accepts svix headers, and rejects a secret without key material", async () => {
  const signed = Object.entries(PROVIDERS["Standard Webhooks"].sign([NEW], NOW_S));
  const headers = Object.fromEntries(signed.map(([name, value]) => [name.replace("webhook", "svix"), value]));
  assert.deepEqual(await verifyStandardWebhook({ secret: NEW })(requestOf(headers)), {
    ok: true,
    id: "msg_1",
  });
  for (const secret of ["whsec_", "whsec_not base64"])
    assert.throws(() => verifyStandardWebhook({ secret }), /Base64/);
});

test("a captured GitHub request cannot take the ID of a delivery that has another body", async () => {
  const verifyBody = async (body) => {
    const headers = {
      "x-github-delivery": "guid-1",
      "x-hub-signature-256": `sha256=${mac(NEW, body, "hex")}`,
    };
    return verifyGitHub({ secret: NEW })(requestOf(headers, body));
  };
  assert.notDeepEqual(await verifyBody("captured"), await verifyBody("later"));
  assert.deepEqual(await verifyBody("later"), await verifyBody("later"));
});

test("hmacMatches supports other hashes, and checks the secret even without a signature", async () => {
  const signature = createHmac("sha1", "key").update("ab").digest("hex").toUpperCase();
  const check = { secret: "key", content: ["a", Uint8Array.of(98)], signature, encoding: "hex" } as const;
  assert.deepEqual([await hmacMatches({ ...check, hash: "SHA-1" }), await hmacMatches(check)], [true, false]);
  await assert.rejects(hmacMatches({ ...check, secret: "", signature: undefined }), /missing or empty/);
});

test("options that would silently disable verification or deduplication are rejected", () => {
  const [verify, run] = [verifyGitHub({ secret: NEW }), async () => {}];
  const define = (options) => service("hooks", { receive: handler(options, run) });
  assert.throws(() => define({ verify: undefined }), /must be a function/);
  assert.throws(() => define({ verify, schedule: { every: "1h" } }), /not signed/);
  assert.throws(() => define({ idempotencyHeader: "two words" }), /header name/);
  assert.throws(() => workflow("flow", { idempotencyHeader: "x-id" }, run), /requires the verify option/);
  assert.throws(
    () => inProcessEndpoint([service("hooks", { verify } as object, { run })]),
    /only on a handler/,
  );
});

test("the manifest contains no secret, and a configured retention overrides the default for deliveries", () => {
  const receive = handler({ input: raw, verify: verifyStripe({ secret: NEW }) }, async () => {});
  const services = [service("a", { receive }), service("b", { idempotencyRetention: "30d" }, { receive })];
  const { manifest } = inProcessEndpoint(services);
  assert.ok(!JSON.stringify(manifest).includes(NEW.slice(6)));
  const retentions = manifest.services.map(({ handlers }) => handlers[0].idempotencyRetentionMs);
  assert.deepEqual(retentions, [7 * 86_400_000, undefined]);
});
