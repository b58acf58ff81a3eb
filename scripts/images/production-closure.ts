/**
 * Computes from the lock file which packages an image needs: the production dependencies of its
 * workspaces, resolved as Node resolves them. Pure.
 */

interface LockedPackage {
  readonly link?: boolean;
  readonly resolved?: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly optionalDependencies?: Readonly<Record<string, string>>;
  readonly peerDependencies?: Readonly<Record<string, string>>;
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>;
}

export interface Lock {
  readonly packages: Readonly<Record<string, LockedPackage>>;
}

export interface Closure {
  /** The directories of our own packages, relative to the root, such as `protocol`. */
  readonly workspaces: readonly string[];
  /** The directories of third-party packages, such as `node_modules/ajv/node_modules/fast-uri`. */
  readonly packages: readonly string[];
}

/** Packages that are only needed to compile RocksDB's binary, which ships prebuilt. */
const buildOnly: ReadonlySet<string> = new Set(["prebuildify", "napi-macros"]);

/** Reports whether a package is needed only for building, such as one with only types. */
function isForBuilding(name: string): boolean {
  return buildOnly.has(name) || name.startsWith("@types/");
}

/** Resolves a dependency as Node does: in the package's directory, then in each parent. */
function locate(lock: Lock, from: string, name: string): string | undefined {
  const parts = from === "" ? [] : from.split("/");
  for (let length = parts.length; length >= 0; length -= 1) {
    const path = [...parts.slice(0, length), "node_modules", name].join("/");
    if (path in lock.packages) return path;
  }
  return undefined;
}

/** Returns a package's dependencies, each with whether it is optional. */
function needsOf(one: LockedPackage): readonly (readonly [string, boolean])[] {
  const optional = Object.keys(one.optionalDependencies ?? {});
  const isOptionalPeer = (name: string): boolean =>
    one.peerDependenciesMeta?.[name]?.optional === true;
  return [
    ...Object.keys(one.dependencies ?? {}).map((name) => [name, false] as const),
    ...Object.keys(one.peerDependencies ?? {}).map((name) => [name, isOptionalPeer(name)] as const),
    ...optional.map((name) => [name, true] as const),
  ];
}

/**
 * Returns all production dependencies of `workspaces`.
 * @throws Error if the lock lacks one
 */
export function productionClosure(lock: Lock, workspaces: readonly string[]): Closure {
  const waiting = [...workspaces];
  const found = new Set(waiting);
  const add = (path: string): void => {
    if (found.has(path)) return;
    found.add(path);
    waiting.push(path);
  };
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    for (const [name, isOptional] of needsOf(lock.packages[path] ?? {})) {
      if (isForBuilding(name)) continue;
      const at = locate(lock, path, name);
      if (at !== undefined) add(lock.packages[at]?.resolved ?? at);
      else if (!isOptional)
        throw new Error(`package-lock.json has no ${name}, which ${path} needs`);
    }
  }
  const isOurs = (path: string): boolean => !path.startsWith("node_modules/");
  return {
    workspaces: [...found].filter(isOurs).sort(),
    packages: [...found].filter((path) => !isOurs(path)).sort(),
  };
}
