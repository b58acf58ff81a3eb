// Exports of @kvcluster/node for tests and tools. The process itself starts at main.ts.

export const PACKAGE_NAME: string = "@kvcluster/node";
