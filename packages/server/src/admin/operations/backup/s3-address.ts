/** Resolves an `s3://` address to a bucket, endpoint and credentials, using the same environment variables as the AWS tools. */

import { readFileSync } from "node:fs";

import { readLimitOption, type OptionNames, warnOfUnknownOptions } from "@holdfast/protocol";

import { configError } from "../../../base/index.ts";
import { S3Bucket, S3Error, type S3Credentials, type S3Settings } from "./s3.ts";

const HINT = "Set the environment variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.";

export type S3Options = Pick<S3Settings, "firstRetryMs" | "attemptsMax" | "responseMsMax"> & {
  /** The endpoint of the store. If empty, it is read from the environment, and defaults to AWS. */
  readonly endpoint?: string;
  readonly region?: string;
  /** The environment that supplies the credentials, under the standard AWS variable names. Default: `process.env`. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
  /**
   * A credentials file to use instead of the environment, in the format of `~/.aws/credentials`. It is read for every
   * request, so another program can refresh the credentials.
   */
  readonly credentialsFile?: string;
  /** Aborts the requests in flight. */
  readonly signal?: AbortSignal;
};

const OPTIONS: OptionNames<S3Options> = {
  firstRetryMs: true,
  attemptsMax: true,
  responseMsMax: true,
  endpoint: true,
  region: true,
  environment: true,
  credentialsFile: true,
  signal: true,
};

/**
 * Opens the bucket of an address of the form "s3://bucket/prefix". The returned `prefix` is either empty or ends with a
 * slash. Throws `config-invalid` if a required setting is missing.
 */
export function openBucket(
  address: string,
  options: S3Options = {},
): { readonly bucket: S3Bucket; readonly prefix: string } {
  warnOfUnknownOptions(options, OPTIONS, "openBucket");
  const {
    environment = process.env,
    credentialsFile,
    ...given
  } = {
    ...options,
    firstRetryMs: readLimitOption(options.firstRetryMs, "firstRetryMs", "ms", 0),
    attemptsMax: readLimitOption(options.attemptsMax, "attemptsMax", "count"),
    responseMsMax: readLimitOption(options.responseMsMax, "responseMsMax", "ms"),
  };
  // The message omits the address, which may contain credentials.
  if (!/^s3:\/\//i.test(address))
    throw configError("The bucket address must start with s3://", "Use the form s3://bucket/prefix.");
  const [bucket = "", ...prefix] = address
    .slice("s3://".length)
    .split("/")
    .filter((part) => part !== "");
  const value = (...names: readonly string[]): string | undefined =>
    names.map((name) => environment[name]?.trim()).find((text) => text !== undefined && text !== "");
  // Reject credentials in the address. They would otherwise be sent as the bucket name and appear in every error message.
  if (/[:@]/.test(bucket) && address.includes("@"))
    throw configError("The bucket address must not contain credentials", HINT);
  if (bucket === "")
    throw configError(`"${address}" does not specify a bucket`, "Use the form s3://bucket/prefix.");
  const credentials =
    credentialsFile === undefined
      ? credentialsOf(value)
      : { credentials: () => readCredentialsFile(credentialsFile, value("AWS_PROFILE") ?? "default") };
  if (credentials === undefined) throw configError(`No credentials are configured for ${address}`, HINT);
  const region = given.region || value("AWS_REGION", "AWS_DEFAULT_REGION") || "us-east-1";
  const endpoint =
    given.endpoint ||
    value("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") ||
    `https://s3.${region}.amazonaws.com`;
  if (endpoint.includes("@")) throw configError("The S3 endpoint must not contain credentials", HINT);
  if (!/^https?:$/.test(URL.parse(endpoint)?.protocol ?? ""))
    throw configError(`"${endpoint}" is not a valid S3 endpoint`, "Use a URL that starts with https://.");
  const settings = { ...given, endpoint, region, ...credentials };
  return { bucket: new S3Bucket(settings, bucket), prefix: prefix.map((part) => `${part}/`).join("") };
}

function credentialsOf(value: (name: string) => string | undefined): S3Credentials | undefined {
  const [accessKeyId, secretAccessKey] = [value("AWS_ACCESS_KEY_ID"), value("AWS_SECRET_ACCESS_KEY")];
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, sessionToken: value("AWS_SESSION_TOKEN") };
}

/**
 * Reads a profile from a credentials file. Error messages omit the path, because the user may have passed a key there by
 * mistake.
 */
function readCredentialsFile(file: string, profile: string): S3Credentials {
  let text: string;
  try {
    text = readFileSync(file, "utf8");
  } catch (error) {
    throw new S3Error(`The credentials file cannot be read: ${(error as NodeJS.ErrnoException).code}`);
  }
  const values = new Map<string, string>();
  let section = "default";
  for (const line of text.split("\n").map((each) => each.trim())) {
    section = /^\[(.*)\]$/.exec(line)?.[1]?.trim() ?? section;
    const [, name, value] = /^(\w+)\s*=\s*([!-~]+)$/.exec(line) ?? [];
    if (section === profile && name !== undefined && value !== undefined)
      values.set(name.toUpperCase(), value);
  }
  const credentials = credentialsOf((name) => values.get(name));
  if (credentials !== undefined) return credentials;
  throw new S3Error(
    `The credentials file is missing aws_access_key_id or aws_secret_access_key in [${profile}]`,
  );
}
