/** The parts of a pod that are derived from its image's configuration. */

import { FALLBACK_USER_ID } from "../../model/image-user.ts";
import type { ImageConfig } from "../../model/interfaces/builder.ts";
import { parseUnixSignal, SIGTERM } from "../../model/stop-signal.ts";
import { CONTAINER, type JsonRecord } from "./resource-kinds.ts";

/**
 * The preStop hook script. $1 is the signal number, and $2 is an optional delay in seconds.
 *
 * The kubelet signals only a container's first process, and all other processes are killed when that process exits. A
 * launcher such as a shell or npm exits without waiting for its child, so the child cannot shut down gracefully. This hook
 * runs before the kubelet's signal. It suspends such launchers, signals their child programs, and waits for those programs
 * to exit. It does nothing if the first process is not a launcher.
 */
const PRE_STOP = `
field() { value=; while read -r key rest; do [ "$key" = "$2:" ] && value=$rest; done <"/proc/$1/status"; }
descend() {
  children=
  for list in /proc/$1/task/*/children; do read -r some <"$list"; children="$children$some\${some:+ }"; done
  field $1 Name
  case $value in
    npm|npm\\ *|tini*|dumb-init|catatonit) launcher=1 ;;
    node*|MainThread) read -r line </proc/$1/cmdline; launcher=
       case $line in *bin/yarn*|*/yarn.js*|*bin/pnpm*) launcher=1 ;; esac ;;
    *) field $1 SigCgt; launcher=
       for shell in /bin/sh /bin/bash; do [ /proc/$1/exe -ef $shell ] && launcher=$((1 - (0x\${value#????????} >> (signal - 1) & 1))); done ;;
  esac
  if [ "$launcher" = 1 ] && [ -n "$children" ]; then
    kill -STOP $1; held="$1 $held"
    for child in $children; do descend $child; done
  elif [ -n "$held" ]; then kill -$signal $1; programs="$programs $1"
  fi
}
exec 2>/dev/null
[ -n "$2" ] && sleep "$2"
signal=$1 first= held= programs=
for path in /proc/[0-9]*; do
  pid=\${path#/proc/}; field $pid PPid
  [ "$value" = 0 ] && [ $pid != $$ ] && [ $path/ns/mnt -ef /proc/$$/ns/mnt ] && [ $pid -lt \${first:-$((pid + 1))} ] && first=$pid
done
[ -n "$first" ] && descend $first
for pid in $programs; do
  while field $pid State; [ -n "$value" ] && [ "\${value%% *}" != Z ]; do sleep 0.2 || sleep 1; done
done
[ -n "$held" ] && kill -TERM $held && kill -CONT $held
exit 0`;

/**
 * Adds the preStop hook to the application's container in a patched pod. A container can have only one, so a hook from the
 * patch takes precedence.
 */
export function withPreStopHook(
  pod: JsonRecord,
  { hasShell, stopSignal = SIGTERM }: ImageConfig = {},
): JsonRecord {
  if (hasShell !== true) return pod;
  type Container = { readonly name: string; readonly lifecycle?: JsonRecord };
  const containers = (pod["containers"] as readonly Container[]).map((each) => {
    if (each.name !== CONTAINER) return each;
    const named = each.lifecycle?.["stopSignal"];
    const signal = (typeof named === "string" ? parseUnixSignal(named) : undefined) ?? stopSignal;
    const preStop = { exec: { command: ["/bin/sh", "-c", PRE_STOP, "sh", String(signal)] } };
    return { ...each, lifecycle: { preStop, ...each.lifecycle } };
  });
  return { ...pod, containers };
}

/** Makes Slipway's own hook wait before it signals the programs. Returns any other hook unchanged. */
export function withPreStopDelay(preStop: unknown, seconds: number): unknown {
  const command = (preStop as { readonly exec?: { readonly command?: readonly string[] } }).exec?.command;
  return command?.includes(PRE_STOP) === true
    ? { exec: { command: [...command, String(seconds)] } }
    : preStop;
}

export function podUserFields({ user = "", account }: ImageConfig = {}): object {
  if (account !== undefined) return { runAsUser: account.uid, runAsGroup: account.gid, runAsNonRoot: true };
  if (/^(root|0+)?(:|$)/.test(user))
    return { runAsUser: FALLBACK_USER_ID, runAsGroup: FALLBACK_USER_ID, runAsNonRoot: true };
  // The kubelet cannot verify that a user name is not root, so with `runAsNonRoot` it would not start the container.
  return /^\d+(:|$)/.test(user) ? { runAsNonRoot: true } : {};
}
