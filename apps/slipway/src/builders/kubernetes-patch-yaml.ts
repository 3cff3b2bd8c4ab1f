/** Parses the YAML of a Kubernetes patch. The limits below bound the parsing time and memory for any input. */

import {
  isAlias,
  isCollection,
  isMap,
  isPair,
  isScalar,
  Lexer,
  parseAllDocuments,
  Parser,
  type Document,
} from "yaml";

import { k8sPatchError } from "../model/patch/kubernetes-patch.ts";
import { K8S_PATCH_DEPTH_MAX } from "../model/patch/parse-kubernetes-patch.ts";

const TOKENS_MAX = 120_000;
const ALIASES_MAX = 500;
/** The maximum number of characters and nodes in all documents, with aliases expanded. */
const EXPANDED_MAX = 1_000_000;
/**
 * The fields in which `yes` and `off` are read as booleans, as in kubectl, which uses YAML 1.1. In all other fields, Slipway
 * reads them as strings.
 */
const BOOLEAN_FIELD =
  /^(readOnly(RootFilesystem)?|optional|runAsNonRoot|privileged|allowPrivilegeEscalation|automountServiceAccountToken|enableServiceLinks|shareProcessNamespace|host(Users|Network|PID|IPC)|stdin|tty|paused)$/;
const STRING_MAP = /^(labels|annotations|nodeSelector|matchLabels)$/;

/** @throws TerminalError "settings_invalid". The message quotes nothing from the file, which may contain secrets. */
export function parseK8sPatchYaml(text: string): readonly unknown[] {
  checkLimits(text);
  // Disable the library's duplicate key check, which takes quadratic time. `prepare` checks for duplicates instead.
  const documents = parseAllDocuments(text, {
    merge: true,
    uniqueKeys: false,
    logLevel: "error",
    prettyErrors: false,
  });
  const lineAt = (offset: number): number => text.slice(0, offset).split("\n").length;
  const invalid = (offset: number, code: string): Error => {
    const advice = /\{\{-? ?[.a-z$]/.test(text)
      ? ' If this is a Helm template, use the output of "helm template".'
      : "";
    return k8sPatchError([`line ${lineAt(offset)} is not valid YAML (${code}).${advice}`]);
  };
  let size = 0;
  for (const document of documents) {
    const [error] = document.errors;
    if (error !== undefined) throw invalid(error.pos[0], error.code);
    size += prepare(document, invalid);
    if (size > EXPANDED_MAX) throw k8sPatchError(["the aliases expand to too much data. Use fewer aliases."]);
  }
  return documents.map(toValue).filter((document) => document !== null);
}

/** Enforces the token, alias and nesting limits. Reads the text token by token, without recursion. */
function checkLimits(text: string): void {
  const parser = new Parser();
  let [tokens, aliases] = [0, 0];
  for (const token of new Lexer().lex(text)) {
    Array.from(parser.next(token));
    if (++tokens > TOKENS_MAX)
      throw k8sPatchError([`the file has more than ${TOKENS_MAX} YAML tokens. Shorten it.`]);
    if (token.startsWith("*") && ++aliases > ALIASES_MAX)
      throw k8sPatchError([`the file has more than ${ALIASES_MAX} aliases. Use fewer aliases.`]);
    if (parser.stack.length > K8S_PATCH_DEPTH_MAX)
      throw k8sPatchError([`the file is nested more than ${K8S_PATCH_DEPTH_MAX} levels deep.`]);
  }
}

/** Rejects duplicate keys, reads `0644` and `yes` as kubectl does, and returns the size with aliases expanded. */
function prepare(document: Document, invalid: (offset: number, code: string) => Error): number {
  const anchors = new Map<string, number>();
  const sizeOf = (node: unknown, holder = ""): number => {
    if (isPair(node)) {
      const field = isScalar(node.key) ? String(node.key.value) : "";
      if (BOOLEAN_FIELD.test(field) && !STRING_MAP.test(holder)) readAsBoolean(node.value);
      return sizeOf(node.key) + sizeOf(node.value, field);
    }
    if (isAlias(node)) {
      const size = anchors.get(node.source);
      if (size === undefined) throw invalid(node.range?.[0] ?? 0, "BAD_ALIAS");
      return size;
    }
    if (!isScalar(node) && !isCollection(node)) return 0;
    // An alias inside its own anchor would expand forever.
    if (node.anchor !== undefined) anchors.delete(node.anchor);
    const keys = new Set<unknown>();
    for (const { key } of isMap(node) ? node.items : []) {
      if (isScalar(key) && keys.has(key.value)) throw invalid(key.range?.[0] ?? 0, "DUPLICATE_KEY");
      if (isScalar(key)) keys.add(key.value);
    }
    if (isScalar(node) && typeof node.value === "number" && /^0[0-7]+$/.test(node.source ?? ""))
      node.value = Number.parseInt(node.source ?? "", 8);
    const size = isScalar(node)
      ? 1 + (node.source?.length ?? 0)
      : node.items.reduce<number>((sum, item) => sum + sizeOf(item, holder), 1);
    if (node.anchor !== undefined) anchors.set(node.anchor, size);
    return size;
  };
  return sizeOf(document.contents);
}

function readAsBoolean(node: unknown): void {
  if (!isScalar(node) || node.type !== "PLAIN") return;
  if (/^(y|yes|on)$/i.test(node.source ?? "")) node.value = true;
  if (/^(n|no|off)$/i.test(node.source ?? "")) node.value = false;
}

function toValue(document: Document): unknown {
  try {
    return JSON.parse(JSON.stringify(document.toJS({ maxAliasCount: -1 }))) as unknown;
  } catch {
    throw k8sPatchError([
      'a merge key ("<<") refers to something other than a map, or aliases are nested too deeply.',
    ]);
  }
}
