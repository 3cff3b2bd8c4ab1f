/** Reads the protocol's test vectors, and converts their messages with protobufjs, which shares no code with Holdfast's codecs. */
import { readFileSync } from "node:fs";

import protobuf from "protobufjs";

/** A message with the field names of holdfast.proto. Bytes are hexadecimal, and 64-bit integers are decimal strings. */
export type ProtoFields = { readonly [field: string]: unknown };

/** A message of a vector. Only commands have `meta`. */
export type ProtoMessage = {
  readonly type: string;
  readonly fields: ProtoFields;
  readonly meta?: ProtoFields;
};

const DIRECTORY = new URL("../../../sdks/protocol/", import.meta.url);
const root = protobuf.parse(readFileSync(new URL("holdfast.proto", DIRECTORY), "utf8")).root.resolveAll();

/** The type codes in holdfast.proto, by message name. */
export const PROTO_TYPE_CODES: ReadonlyMap<string, number> = new Map(
  Object.entries(root.lookupEnum("holdfast.v1.Type").values).map(([name, code]) => [
    name
      .slice("TYPE".length)
      .toLowerCase()
      .replaceAll(/_./g, (start) => start.charAt(1).toUpperCase()),
    code,
  ]),
);

export function readProtocolVectors(name: string): unknown {
  return JSON.parse(readFileSync(new URL(`vectors/${name}.json`, DIRECTORY), "utf8"));
}

/** Returns "Message.field" for every field in holdfast.proto. */
export function listProtoFields(namespace: protobuf.NamespaceBase = root): string[] {
  return namespace.nestedArray.flatMap((nested) => [
    ...(nested instanceof protobuf.Type ? nested.fieldsArray.map(({ fullName }) => fullName) : []),
    ...(nested instanceof protobuf.Namespace ? listProtoFields(nested) : []),
  ]);
}

/** Decodes a body, and adds the names of its fields to `seen`. With `isText`, bytes other than raw IDs become UTF-8 text. */
export function decodeWithProto(
  type: string,
  body: Uint8Array,
  { seen = new Set<string>(), isText = false } = {},
): ProtoMessage {
  const [fields = {}, meta] = schemasOf(type).map((schema) =>
    mapBytes(schema, schema.toObject(schema.decode(body), { longs: String, enums: String }), {
      convert: (bytes, name) =>
        Buffer.from(bytes as Uint8Array).toString(isText && name !== "rawInvocationId" ? "utf8" : "hex"),
      seen,
    }),
  );
  return { type, fields, ...(meta && { meta }) };
}

export function encodeWithProto({ type, fields, meta = {} }: ProtoMessage): Uint8Array {
  const parts = schemasOf(type).map((schema, index) => {
    const plain = mapBytes(schema, index === 0 ? fields : meta, {
      convert: (hex) => Buffer.from(hex as string, "hex"),
    });
    return schema.encode(schema.fromObject(plain)).finish();
  });
  return new Uint8Array(Buffer.concat(parts));
}

function schemasOf(type: string): protobuf.Type[] {
  const code = PROTO_TYPE_CODES.get(type) ?? 0;
  const names =
    code >= 0x8000 && code < 0xfbff
      ? ["Completion"]
      : code >= 0x0400 && code < 0x8000
        ? [type, "CommandMeta"]
        : [type];
  return names.map((name) => root.lookupType(`holdfast.v1.${name}`));
}

function mapBytes(
  schema: protobuf.Type,
  fields: ProtoFields,
  options: { readonly convert: (bytes: unknown, name: string) => unknown; readonly seen?: Set<string> },
): ProtoFields {
  const entries = Object.entries(fields).map(([name, value]) => {
    const field = schema.fields[name];
    if (field === undefined) throw new Error(`${schema.name} has no field ${name}`);
    options.seen?.add(field.fullName);
    const { resolvedType } = field;
    const map = (item: unknown): unknown => {
      if (resolvedType instanceof protobuf.Type) return mapBytes(resolvedType, item as ProtoFields, options);
      return field.type === "bytes" ? options.convert(item, name) : item;
    };
    return [name, field.repeated ? (value as unknown[]).map(map) : map(value)] as const;
  });
  return Object.fromEntries(entries);
}
