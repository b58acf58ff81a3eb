/**
 * Builds the linux-arm64 binary that the RocksDB package lacks. It compiles only the package's
 * binding, and links Debian 13's static libraries of RocksDB and its dependencies. Run it after
 * updating the package, on Debian 12 (whose C library is old enough for most systems) with
 * `crossbuild-essential-arm64` (docs/adr/0005-rocksdb-on-arm64.md).
 */
import { spawnSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { constants, zstdCompressSync } from "node:zlib";
import { licences, packedBinary } from "./unpack.ts";

const root = join(import.meta.dirname, "../..");
const ROCKSDB = "9.10.0-1";
const ARCHIVE =
  "[arch=arm64 signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] " +
  "http://deb.debian.org/debian trixie main\n";
const PACKAGES = [
  `librocksdb-dev=${ROCKSDB}`,
  "libbz2-dev",
  "liblz4-dev",
  "libsnappy-dev",
  "libstdc++-14-dev",
  "libzstd-dev",
  "zlib1g-dev",
];
/** The static libraries, in the order in which the linker needs them. */
const LIBRARIES = ["rocksdb", "snappy", "z", "bz2", "lz4", "zstd"];
const EXPORTS =
  "{ global: napi_register_module_v1; node_api_module_get_api_version_v1; local: *; };\n";
const FLAGS = ["-O2", "-DNDEBUG", "-fPIC", "-ffunction-sections", "-fdata-sections"];
/** The platform flags with which Debian compiles RocksDB. */
const PLATFORM = [
  "ROCKSDB_PLATFORM_POSIX",
  "ROCKSDB_LIB_IO_POSIX",
  "OS_LINUX",
  "ROCKSDB_FALLOCATE_PRESENT",
  "ROCKSDB_MALLOC_USABLE_SIZE",
  "ROCKSDB_PTHREAD_ADAPTIVE_MUTEX",
  "ROCKSDB_RANGESYNC_PRESENT",
  "ROCKSDB_SCHED_GETCPU_PRESENT",
  "ROCKSDB_AUXV_GETAUXVAL_PRESENT",
  "HAVE_UINT128_EXTENSION",
].map((name) => `-D${name}`);

/** Where Debian's packages and RocksDB's source are unpacked, and everything is compiled. */
interface Workshop {
  readonly directory: string;
  readonly system: string;
  readonly source: string;
}

function run(program: string, given: readonly string[], cwd: string): void {
  const { status, error } = spawnSync(program, given, { cwd, stdio: "inherit" });
  if (status !== 0) throw new Error(`${program} ${given.join(" ")} failed`, { cause: error });
}

/** Downloads Debian 13's arm64 packages, without changing the system or apt's lists. */
function fetchPackages({ directory, system, source }: Workshop): void {
  const packages = join(directory, "packages");
  for (const made of ["lists/partial", "cache/archives/partial", "packages", "system", "source"]) {
    mkdirSync(join(directory, made), { recursive: true });
  }
  writeFileSync(join(directory, "sources.list"), `deb ${ARCHIVE}deb-src ${ARCHIVE}`);
  writeFileSync(join(directory, "status"), "");
  const settings = Object.entries({
    "Dir::Etc::sourcelist": join(directory, "sources.list"),
    "Dir::Etc::sourceparts": "/dev/null",
    "Dir::State::lists": join(directory, "lists"),
    "Dir::State::status": join(directory, "status"),
    "Dir::Cache": join(directory, "cache"),
    "APT::Architecture": "arm64",
    "APT::Architectures": "arm64",
    "APT::Sandbox::User": "root",
  }).flatMap(([name, value]) => ["-o", `${name}=${value}`]);
  run("apt-get", [...settings, "-qq", "update"], packages);
  run("apt-get", [...settings, "-qq", "download", ...PACKAGES], packages);
  run("apt-get", [...settings, "-qq", "source", "--tar-only", `rocksdb=${ROCKSDB}`], packages);
  for (const file of readdirSync(packages)) {
    console.log(file);
    const path = join(packages, file);
    if (file.endsWith(".deb")) run("dpkg-deb", ["-x", path, system], directory);
    else run("tar", ["-xf", path, "--strip-components=1", "-C", source], directory);
  }
}

/**
 * Returns the object files of a static library that were compiled only for executables. They look
 * for their thread-local variables in the executable's memory, which crashes in a shared library.
 */
function findFilesForPrograms(archive: string): readonly string[] {
  const options = { encoding: "utf8", maxBuffer: 2 ** 30 } as const;
  const { stdout } = spawnSync("aarch64-linux-gnu-readelf", ["-rW", archive], options);
  return stdout
    .split(/^File: /m)
    .filter((member) => member.includes("R_AARCH64_TLSLE_"))
    .map((member) => /\((.+)\.o\)/.exec(member)?.[1] ?? "");
}

function compileAgain(name: string, { directory, source }: Workshop): string {
  const [path, ...others] = globSync(`**/${name}`, { cwd: source });
  if (path === undefined || others.length > 0) throw new Error(`RocksDB's source: which ${name}?`);
  const include = ["-I", source, "-I", join(source, "include")];
  const options = [...FLAGS, ...PLATFORM, "-std=c++17", ...include];
  const object = `${basename(name)}.o`;
  run("aarch64-linux-gnu-g++", [...options, "-c", join(source, path), "-o", object], directory);
  return object;
}

function compileBinding({ directory, source }: Workshop): readonly string[] {
  const modules = join(root, "node_modules");
  const include = [
    join(source, "include"),
    join(modules, "napi-macros"),
    // The headers of the Node that runs this script.
    join(process.execPath, "../../include/node"),
  ].flatMap((path) => ["-I", path]);
  const binding = join(modules, "rocksdb/binding.cc");
  const options = [...FLAGS, "-fvisibility=hidden", "-std=c++20", "-Wno-deprecated", ...include];
  run("aarch64-linux-gnu-g++", [...options, "-c", binding, "-o", "binding.o"], directory);
  const older = join(import.meta.dirname, "older-libc.c");
  run("aarch64-linux-gnu-gcc", [...FLAGS, "-std=gnu17", "-c", older, "-o", "older.o"], directory);
  return ["binding.o", "older.o"];
}

/**
 * Compiles and links the binding.
 * @returns the finished binary
 */
function build(shop: Workshop): string {
  const { directory, system } = shop;
  const archives = [
    ...LIBRARIES.map((name) => join(system, `usr/lib/aarch64-linux-gnu/lib${name}.a`)),
    join(system, "usr/lib/gcc/aarch64-linux-gnu/14/libstdc++.a"),
  ];
  const again = archives.flatMap(findFilesForPrograms).map((name) => compileAgain(name, shop));
  const objects = [...compileBinding(shop), ...again];
  writeFileSync(join(directory, "exports"), EXPORTS);
  const linker = ["-Wl,--gc-sections", "-Wl,--version-script=exports", "-Wl,--as-needed", "-s"];
  const given = [...objects, ...linker, ...archives, "-lm", "-lc", "-lgcc_s"];
  run("aarch64-linux-gnu-gcc", ["-shared", "-o", "rocksdb.node", ...given], directory);
  return join(directory, "rocksdb.node");
}

/** Collects the licenses of the linked libraries, which must ship with the binary. */
function collectLicences(system: string): string {
  const documents = join(system, "usr/share/doc");
  return readdirSync(documents)
    .map((name) => [name, join(documents, name, "copyright")] as const)
    .filter(([, path]) => existsSync(path))
    .map(([name, path]) => `===== ${name} =====\n\n${readFileSync(path, "utf8")}`)
    .join("\n");
}

function main(): void {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-rocksdb-"));
  const shop = { directory, system: join(directory, "system"), source: join(directory, "source") };
  try {
    fetchPackages(shop);
    const binary = readFileSync(build(shop));
    const params = {
      [constants.ZSTD_c_compressionLevel]: 19,
      [constants.ZSTD_c_windowLog]: 24,
      [constants.ZSTD_c_checksumFlag]: 1,
    };
    const packed = zstdCompressSync(binary, { params });
    writeFileSync(packedBinary, packed);
    writeFileSync(licences, collectLicences(shop.system));
    console.log(`${binary.length} bytes, ${packed.length} packed: ${packedBinary}`);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

main();
