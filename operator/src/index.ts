// Exports of @kvcluster/operator: what other packages may use is exported here by name.

export const PACKAGE_NAME: string = "@kvcluster/operator";
