/**
 * Creates X.509 certificates, which Node can only read. They contain what TLS clients check: the names, the validity period
 * and the issuer's signature.
 */
import { generateKeyPairSync, randomBytes, sign, type KeyObject } from "node:crypto";
import { isIP } from "node:net";

export type CertificateOptions = {
  /** The host names and IPv4 addresses that the certificate is valid for. */
  readonly names: readonly string[];
  /** Defaults to one hour ago. */
  readonly validFrom?: Date;
  /** Defaults to one year from now. */
  readonly validUntil?: Date;
  /** The issuer. By default, the certificate is self-signed and can be trusted as a certificate authority. */
  readonly issuer?: TestCertificate;
  /** True if the certificate may issue other certificates even though it has an issuer. */
  readonly isAuthority?: boolean;
};

export type TestCertificate = {
  /** The certificate in PEM format. */
  readonly cert: string;
  /** The private key in PEM format. */
  readonly key: string;
  readonly subject: Uint8Array;
  readonly privateKey: KeyObject;
};

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

export function makeCertificate(options: CertificateOptions): TestCertificate {
  const { names, issuer, isAuthority = issuer === undefined } = options;
  const { validFrom = new Date(Date.now() - HOUR_MS), validUntil = new Date(Date.now() + YEAR_MS) } = options;
  const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const subject = nameOf(names[0] ?? "test");
  const body = sequence(
    der(0xa0, integer(Buffer.from([2]))),
    integer(Buffer.concat([Buffer.from([1]), randomBytes(8)])),
    ECDSA_WITH_SHA256,
    issuer?.subject ?? subject,
    sequence(time(validFrom), time(validUntil)),
    subject,
    publicKey.export({ type: "spki", format: "der" }),
    der(0xa3, sequence(...(isAuthority ? [MAY_ISSUE] : []), alternativeNames(names))),
  );
  const signature = sign("sha256", body, issuer?.privateKey ?? privateKey);
  const signed = sequence(body, ECDSA_WITH_SHA256, der(0x03, Buffer.from([0]), signature));
  const lines = signed.toString("base64").replace(/.{64}(?=.)/g, "$&\n");
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    subject,
    privateKey,
  };
}

/** Encodes one DER value: its tag, length and content. */
function der(tag: number, ...content: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat(content);
  const { length } = bytes;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), bytes]);
}

function sequence(...content: readonly Uint8Array[]): Buffer {
  return der(0x30, ...content);
}

function integer(bytes: Uint8Array): Buffer {
  return der(0x02, bytes);
}

function objectId(hex: string): Buffer {
  return der(0x06, Buffer.from(hex, "hex"));
}

const ECDSA_WITH_SHA256 = sequence(objectId("2a8648ce3d040302"));
const TRUE = der(0x01, Buffer.from([0xff]));
const MAY_ISSUE = sequence(objectId("551d13"), TRUE, der(0x04, sequence(TRUE)));

function nameOf(text: string): Buffer {
  return sequence(der(0x31, sequence(objectId("550403"), der(0x0c, Buffer.from(text)))));
}

/** Encodes a UTCTime, whose two-digit year is valid until 2049. */
function time(at: Date): Buffer {
  const digits = at.toISOString().replace(/\D/g, "").slice(2, 14);
  return der(0x17, Buffer.from(`${digits}Z`));
}

function alternativeNames(names: readonly string[]): Buffer {
  const written = names.map((name) =>
    isIP(name) === 4 ? der(0x87, Buffer.from(name.split(".").map(Number))) : der(0x82, Buffer.from(name)),
  );
  return sequence(objectId("551d11"), der(0x04, sequence(...written)));
}
