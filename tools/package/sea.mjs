// The package's replacement for node:sea, which Bun and early releases of Node 20 lack. `holdfast init` runs there too.

export const isSea = () => false;
export const getAsset = undefined;
