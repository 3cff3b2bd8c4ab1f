/** Resolves the path of a call to a handler, using the newest revision of its service. */

import type { ServiceEntry, Tables } from "@holdfast/engine";
import { closestName, HoldfastError, type HandlerManifest } from "@holdfast/protocol";

/** The maximum length of a key that is quoted in a hint. */
const SHOWN_KEY_LENGTH_MAX = 200;

export type ResolvedCall = {
  readonly service: string;
  readonly row: ServiceEntry;
  readonly handler: HandlerManifest;
  /** The object or workflow key. It is "" for plain services. */
  readonly key: string;
  readonly mode: "call" | "send";
  readonly scope?: string;
};

/**
 * Resolves `/{service}/{handler}` and `/{service}/{key}/{handler}`, each with or without `/send`. If `hidesPrivate` is true,
 * private handlers are reported as not found.
 */
export function resolveCallPath(
  tables: Tables,
  segments: readonly string[],
  hidesPrivate: boolean,
): ResolvedCall {
  const [service = ""] = segments;
  if (segments.length < 2 || segments.length > 4) throw badPath(segments);
  const row = requireActiveService(tables, service, hidesPrivate);
  const length = row.manifest.kind === "service" ? 2 : 3;
  // If the object or workflow has no handler named "send", the path is a send that lacks the key or the handler.
  const endsWithSend = length === 3 && segments.length === 3 && segments[2] === "send";
  if (endsWithSend && visibleHandler(row, "send", hidesPrivate) === undefined) {
    const details = { service, handler: "send", handlers: visibleHandlerNames(row, hidesPrivate) };
    throw new HoldfastError("handler-not-found", details, incompleteTargetText(row, segments[1] ?? ""));
  }
  const isSend = segments.length === length + 1 && segments[length] === "send";
  return resolve(row, isSend ? segments.slice(0, -1) : segments, isSend ? "send" : "call", hidesPrivate);
}

/** Resolves the path after `/restate/call` or `/restate/send`, in which the last segment is always the handler. */
export function resolveRestatePath(
  tables: Tables,
  parts: readonly string[],
  mode: "call" | "send",
  hidesPrivate: boolean,
): ResolvedCall {
  const [service = ""] = parts;
  if (parts.length < 2 || parts.length > 3) throw badPath(parts);
  return resolve(requireActiveService(tables, service, hidesPrivate), parts, mode, hidesPrivate);
}

export function requireService(tables: Tables, service: string, hidesPrivate = false): ServiceEntry {
  const row = tables.service(service);
  if (row !== undefined && !(hidesPrivate && !hasPublicHandler(row))) return row;
  const meant = closestName(service, visibleServiceNames(tables, hidesPrivate));
  throw new HoldfastError(
    "service-not-found",
    { service },
    meant === undefined ? {} : { hint: `Did you mean "${meant}"?` },
  );
}

/** Returns a service that accepts new work. Callers to whom private services are hidden do not learn of a retirement. */
export function requireActiveService(tables: Tables, service: string, hidesPrivate = false): ServiceEntry {
  if (tables.retirement(service) === undefined) return requireService(tables, service, hidesPrivate);
  const text = {
    message: `Service "${service}" is retired`,
    hint: `To use it again, run: holdfast services reinstate ${service}`,
  };
  throw new HoldfastError("service-not-found", { service }, hidesPrivate ? {} : text);
}

export function visibleServiceNames(tables: Tables, hidesPrivate: boolean): string[] {
  return [...tables.services.keys()].filter(
    (name) =>
      tables.retirement(name) === undefined && (!hidesPrivate || hasPublicHandler(tables.service(name))),
  );
}

export function requireHandler(row: ServiceEntry, handler: string, hidesPrivate = false): HandlerManifest {
  const manifest = visibleHandler(row, handler, hidesPrivate);
  if (manifest !== undefined) return manifest;
  const handlers = visibleHandlerNames(row, hidesPrivate);
  const meant = closestName(handler, handlers);
  const others = `Available handlers: ${handlers.join(", ")}. If you just added one, register its deployment again.`;
  throw new HoldfastError(
    "handler-not-found",
    { service: row.manifest.name, handler, handlers },
    { hint: meant === undefined ? others : `Did you mean "${meant}"?` },
  );
}

export function isPublicHandler(row: Pick<ServiceEntry, "manifest">, handler: HandlerManifest): boolean {
  return !(handler.ingressPrivate ?? row.manifest.ingressPrivate ?? false);
}

/** Returns true if the service has a public handler. This runs for every call, so it avoids allocating a list. */
function hasPublicHandler(row: ServiceEntry | undefined): boolean {
  if (row === undefined) return false;
  for (const handler of row.handlers.values()) if (isPublicHandler(row, handler)) return true;
  return false;
}

function visibleHandler(row: ServiceEntry, name: string, hidesPrivate: boolean): HandlerManifest | undefined {
  const handler = row.handlers.get(name);
  return handler !== undefined && hidesPrivate && !isPublicHandler(row, handler) ? undefined : handler;
}

function visibleHandlerNames(row: ServiceEntry, hidesPrivate: boolean): readonly string[] {
  return [...row.handlers.values()]
    .filter((handler) => !hidesPrivate || isPublicHandler(row, handler))
    .map(({ name }) => name);
}

/** Throws `service-private` if the handler is private, that is, callable only by other handlers. */
export function requirePublicHandler(row: ServiceEntry, handler: HandlerManifest): void {
  if (isPublicHandler(row, handler)) return;
  throw new HoldfastError("service-private", { service: row.manifest.name, handler: handler.name });
}

/** Throws if the key is empty or too long. */
export function requireValidKey(service: string, key: string, bytesMax: number): void {
  if (key === "") throw new HoldfastError("key-missing", { service });
  // UTF-8 takes at most three bytes per UTF-16 code unit, so most keys do not need to be measured.
  if (3 * key.length > bytesMax && Buffer.byteLength(key) > bytesMax) {
    const name = "ingress.keyBytesMax";
    const reason = `it exceeds the limit ${name} of ${bytesMax} bytes`;
    throw new HoldfastError("key-invalid", { service, reason, name, limit: bytesMax });
  }
}

function resolve(
  row: ServiceEntry,
  parts: readonly string[],
  mode: "call" | "send",
  hidesPrivate: boolean,
): ResolvedCall {
  const { name: service, kind } = row.manifest;
  if (kind === "service") {
    if (parts.length !== 2) throw unexpectedKeyError(row, parts, hidesPrivate);
    return { service, row, handler: requireHandler(row, parts[1] ?? "", hidesPrivate), key: "", mode };
  }
  if (parts.length === 2)
    throw new HoldfastError("key-missing", { service }, incompleteTargetText(row, parts[1] ?? ""));
  const [, key = "", handler = ""] = parts;
  if (parts.length !== 3) throw badPath(parts);
  return { service, row, handler: requireHandler(row, handler, hidesPrivate), key, mode };
}

/**
 * Returns the error text for a call to an object or workflow that has only one segment, `input`, after the service name.
 * The hint names only public handlers, because the ingress rejects calls to the others.
 */
function incompleteTargetText(
  row: ServiceEntry,
  input: string,
): { readonly message: string; readonly hint: string } {
  const { name: service, kind } = row.manifest;
  const message = `A call to the ${kind} "${service}" needs a key and a handler`;
  const handlers = visibleHandlerNames(row, true);
  if (handlers.includes(input)) return { message, hint: `Add the key: ${service}/KEY/${input}.` };
  // The hint can be pasted into a URL or a CLI command, so it quotes only a key that is written the same way in both.
  const isPlain = input.length <= SHOWN_KEY_LENGTH_MAX && /^[\w.~@:-]+$/.test(input);
  const start = `${service}/${isPlain ? input : "KEY"}`;
  const main = handlers.find((name) => row.handlers.get(name)?.kind === "run");
  if (main !== undefined) return { message, hint: `To start the workflow, use ${start}/${main}.` };
  const available = handlers.join(", ") || "none";
  return { message, hint: `Add the handler: ${start}/HANDLER. Available handlers: ${available}.` };
}

function unexpectedKeyError(
  row: ServiceEntry,
  parts: readonly string[],
  hidesPrivate: boolean,
): HoldfastError {
  // If the path ends with a known handler, report the extra segment. "No such handler" would be misleading for a segment
  // that the caller meant as a key.
  if (visibleHandler(row, parts.at(-1) ?? "", hidesPrivate) === undefined) {
    requireHandler(row, parts[1] ?? "", hidesPrivate);
  }
  return new HoldfastError("key-invalid", {
    service: row.manifest.name,
    reason: "a plain service does not accept a key",
  });
}

function badPath(segments: readonly string[]): HoldfastError {
  const path = `/${segments.join("/")}`;
  return new HoldfastError("path-invalid", { path: path.length > 200 ? `${path.slice(0, 200)}…` : path });
}
