/** Identifies an object or workflow. The same key in a different scope is a different object. */
export type ObjectAddress = { readonly service: string; readonly key: string; readonly scope?: string };

/** Returns a human-readable name. */
export function objectName({ service, key, scope }: ObjectAddress): string {
  return scope === undefined ? `${service}/${key}` : `${service}/${key} in ${scope}`;
}
