/**
 * The generator interface. Each file in scripts/generators/ exports one named `generator` and is
 * discovered automatically, so adding one changes no other file.
 */

export interface GeneratedFile {
  /** The file's path from the repository's root, with forward slashes. */
  readonly path: string;
  readonly content: string;
}

export interface Generator {
  /** A description of the generator's output, which `make generate` prints. */
  readonly name: string;
  /** Generates the files. The same sources must give the same bytes on any machine, at any time. */
  generate(): readonly GeneratedFile[] | Promise<readonly GeneratedFile[]>;
}
