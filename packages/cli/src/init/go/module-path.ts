const IMPORT_DECLARATION = /^import (?:\($[^]*?^\)|.*)/gm;

/** Changes the imports of the module `holdfast` in a Go file to the path under which a release publishes it. */
export function withModulePath(source: string, modulePath: string): string {
  return source.replaceAll(IMPORT_DECLARATION, (imports) =>
    imports.replaceAll(/(?<=")holdfast(?=["/])/g, modulePath),
  );
}
