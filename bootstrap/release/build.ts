/**
 * Builds the release bundle. It contains five programs as one file each: the daemon, the CLI, the guard process that
 * manages leases, the reader for large files, and the bare-metal installer.
 * It also contains the Automerge wasm, a Node runtime, a wrapper script
 * and licenses.
 *
 * Only releases are built. In development, Node runs the sources directly. Each program is bundled into one file
 * because loading hundreds of packages file by file costs the daemon 40 MB and 170 ms (see ADR 2).
 *
 * Layout under `trellis/`:
 * - `VERSION` and `bundle.json`
 * - `bin/trellis`, the target of the /usr/local/bin/trellis link
 * - `lib/`, with daemon.mjs, cli.mjs, guard.mjs, reader.mjs, live.mjs, automerge_wasm_bg.wasm, node and the files that the daemon
 *   serves
 * - `share/`, with the licenses and the installer
 */
import { chmod, copyFile, mkdir, mkdtempDisposable, readFile, writeFile } from 'node:fs/promises';
import { existsSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build, type Metafile, type Plugin } from 'esbuild';
import { version as sourceVersion } from '../../daemon/base/version.ts';
import { buildVersion } from './build-version.ts';
import { buildDebianPackage, hasDpkgDeb } from './debian.ts';
import { installParts } from '../install/join-script.ts';
import { buildPage } from '../web-ui/page-build.ts';
import { writeArchive, type Archive, type Bundle } from './archive.ts';
import { addOtherRuntime } from './other-architecture.ts';
import { addRuntime } from './runtime.ts';
import { updateApiFiles } from '../generate/api-files.ts';

const root = path.resolve(import.meta.dirname, '../..');

/** The entry point of each program, keyed by its name in lib/. */
const programs = {
  daemon: 'daemon/main.ts',
  cli: 'daemon/cli/main.ts',
  guard: 'daemon/guard/main.ts',
  reader: 'daemon/operations/desired/file-reader-main.ts',
  live: 'plugins/metal/live/main.ts',
} as const;

type Program = keyof typeof programs;

/** Text files that the daemon reads at run time. They are copied next to it in lib/. */
export const runtimeFiles = [
  ...['join.sh.template', ...installParts].map((file) => `bootstrap/install/${file}`),
  'daemon/api/openapi.json',
  'plugins/packages/data-services.yaml',
  ...['build', 'initrd', 'disk'].map((name) => `plugins/metal/scripts/system-${name}.sh`),
];

/** Files copied to share/: documentation, and the scripts that `install.sh` needs to install from a bundle. */
const shareFiles = [
  'bootstrap/install.sh',
  ...['install-upgrade.sh', ...installParts].map((file) => `bootstrap/install/${file}`),
  'README.md',
  'LICENSE',
];

/**
 * Builds `<outDir>/trellis-<version>-linux-<arch>.tar.gz`. Takes about 6 seconds of CPU time. `extend` can add files to
 * the unpacked bundle.
 */
export async function buildBundle(
  outDir: string,
  version = buildVersion(),
  extend?: (dir: string) => Promise<void>,
): Promise<Bundle> {
  await using work = await mkdtempDisposable(path.join(os.tmpdir(), 'trellis-build-'));
  await layOutPrograms(work.path, version);
  await extend?.(work.path);
  const { arch } = await addRuntime(work.path, version);
  await mkdir(outDir, { recursive: true });
  const file = path.join(outDir, `trellis-${version}-linux-${arch}.tar.gz`);
  return { ...(await writeArchive({ dir: work.path, file, top: 'trellis' })), version, arch };
}

/** Writes the unpacked bundle into the empty directory `dir`. The programs report `version` as their version. */
export async function layOut(dir: string, version: string): Promise<void> {
  await layOutPrograms(dir, version);
  await addRuntime(dir, version);
}

/** Writes the unpacked bundle without the Node runtime. */
export async function layOutPrograms(dir: string, version: string): Promise<void> {
  const lib = path.join(dir, 'lib');
  const share = path.join(dir, 'share');
  for (const made of [path.join(dir, 'bin'), lib, share]) await mkdir(made, { recursive: true });
  const packages = new Set<string>();
  for (const name of Object.keys(programs)) {
    const used = await buildProgram(name as Program, path.join(lib, `${name}.mjs`), version);
    for (const place of used) packages.add(place);
  }
  await updateApiFiles();
  for (const file of runtimeFiles)
    await copyFile(path.join(root, file), path.join(lib, path.basename(file)));
  for (const place of await layOutPage(path.join(lib, 'ui'))) packages.add(place);
  const wasm = fileURLToPath(import.meta.resolve('@automerge/automerge/automerge.wasm'));
  await copyFile(wasm, path.join(lib, 'automerge_wasm_bg.wasm'));
  await copyFile(path.join(root, 'bootstrap/release/trellis.sh'), path.join(dir, 'bin/trellis'));
  await chmod(path.join(dir, 'bin/trellis'), 0o755);
  for (const file of shareFiles.filter((one) => existsSync(path.join(root, one))))
    await copyFile(path.join(root, file), path.join(share, path.basename(file)));
  await writeFile(path.join(share, 'THIRD-PARTY-LICENSES'), await licenses([...packages].sort()));
  await writeFile(path.join(dir, 'VERSION'), `${version}\n`);
}

/**
 * Builds the web UI into `dir`. Returns the directories, relative to the repository root, of the packages that it
 * includes.
 */
export async function layOutPage(dir: string): Promise<string[]> {
  const { files, metafile } = await buildPage();
  await mkdir(dir);
  for (const [name, content] of files) await writeFile(path.join(dir, name), content);
  return [...packagesOf(metafile), 'node_modules/lucide-static'];
}

// Defines the CommonJS globals that bundled CommonJS packages need in ESM output.
const banner = [
  "import { createRequire as trellisCreateRequire } from 'node:module';",
  'const require = trellisCreateRequire(import.meta.url);',
  'const __filename = import.meta.filename;',
  'const __dirname = import.meta.dirname;',
].join('');

/** Bundles one program. Returns the directories, relative to the repository root, of the packages that it includes. */
export async function buildProgram(
  name: Program,
  outfile: string,
  release = sourceVersion,
): Promise<string[]> {
  const { metafile } = await build({
    entryPoints: [path.join(root, programs[name])],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    absWorkingDir: root,
    // Keep identifiers for readable stack traces. Minifying the rest halves the code to parse at startup.
    minifySyntax: true,
    minifyWhitespace: true,
    legalComments: 'none',
    banner: { js: banner },
    plugins: [
      excludeBuildTools,
      plainHttp,
      ...(name === 'daemon' ? [excludeCliHandlers] : []),
      stubModules(unused[name]),
      versionPlugin(release),
    ],
    metafile: true,
    logLevel: 'warning',
  });
  await writeFile(outfile, toAscii(await readFile(outfile, 'utf8')));
  return packagesOf(metafile);
}

/**
 * V8 keeps a program's source in memory, and one character beyond Latin-1 doubles its size. esbuild escapes such
 * characters except in regular expressions and `String.raw` templates, and a test keeps them out of the latter.
 */
function toAscii(code: string): string {
  return code.replaceAll(
    /[\u0080-\uffff]/g,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Importing `node:http` as an ES module evaluates its `WebSocket` export, which loads a second HTTP client of 6 MB. */
const plainHttp: Plugin = {
  name: 'plain-http',
  setup(setup) {
    setup.onResolve({ filter: /^(node:)?http$/ }, ({ kind }) =>
      kind === 'import-statement' ? { path: 'http', namespace: 'builtin' } : undefined,
    );
    setup.onLoad({ filter: /.*/, namespace: 'builtin' }, () => ({
      contents: `const http = process.getBuiltinModule('http');
        export default http;
        export const { Agent, STATUS_CODES, createServer, get, request } = http;`,
    }));
  },
};

/** The daemon loads the command definitions, but never runs the CLI's handlers and prompts. */
const excludeCliHandlers = excludeLazyImports(/\.ts$/, /\/commands(\/[\w-]+)?\.ts$/);

/** Building requires a source checkout, and an installed bundle only repacks its own files. */
const excludeBuildTools = excludeLazyImports(/\/(release\/build|page-build|api-files)\.ts$/);

/** Keeps modules out of the bundle. Statically imported modules with the same file names are still bundled. */
function excludeLazyImports(filter: RegExp, importers = /./): Plugin {
  return {
    name: 'exclude-lazy-imports',
    setup(setup) {
      setup.onResolve({ filter }, ({ path: name, importer, kind }) =>
        kind === 'dynamic-import' && importers.test(importer)
          ? { path: name, external: true }
          : undefined,
      );
    },
  };
}

/**
 * Dependencies that get loaded but are never called, and are replaced with stubs.
 *
 * The Docker client's ssh support has a native addon that cannot be bundled. The client's gRPC support, used for image
 * builds, is a seventh of the code and costs the idle daemon several MB.
 *
 * The guard process, which manages leases, does not need the JavaScript and WebAssembly crypto of the Noise encryption
 * library, because it uses Ed25519 keys and Node's ciphers (see `guard/noise-crypto.ts`). A peer with another key type
 * gets an error.
 */
const unusedByEngineClient = /^(ssh2|cpu-features|protobufjs|@grpc\/grpc-js|@grpc\/proto-loader)$/;
/** Fastify's schema compilers and test client, and the translations of zod's messages. */
const unusedByApi =
  /^(@fastify\/(ajv|fast-json-stringify)-compiler|light-my-request|\.\.\/locales\/index\.js)$/;
const unused: Record<Program, RegExp> = {
  daemon: new RegExp(`${unusedByEngineClient.source}|${unusedByApi.source}`),
  cli: unusedByEngineClient,
  reader: unusedByEngineClient,
  live: unusedByEngineClient,
  guard:
    /^(@noble\/(curves|ciphers)\/.+|@noble\/hashes\/hkdf\.js|@chainsafe\/as-(chacha20poly1305|sha256))$/,
};

function stubModules(names: RegExp): Plugin {
  return {
    name: 'without-unused',
    setup(setup) {
      setup.onResolve({ filter: names }, ({ path: name }) => ({ path: name, namespace: 'absent' }));
      setup.onLoad({ filter: /.*/, namespace: 'absent' }, ({ path: name }) => ({
        contents: name.startsWith('@chainsafe') ? cipherStub : 'module.exports = {};',
        loader: 'js',
      }));
    },
  };
}

function versionPlugin(release: string): Plugin {
  return {
    name: 'release',
    setup(setup) {
      setup.onLoad({ filter: /\/daemon\/base\/version\.ts$/ }, () => ({
        contents: `export const version = ${JSON.stringify(release)};`,
        loader: 'js',
      }));
    },
  };
}

/**
 * Stub for the WebAssembly ciphers. The Noise encryption library instantiates one when it loads, but uses it only if no
 * other implementation is supplied.
 */
const cipherStub = 'module.exports = { newInstance() {}, ChaCha20Poly1305: class {} };';

function packagesOf(metafile: Metafile): string[] {
  const found = new Set<string>();
  for (const name of Object.keys(metafile.inputs)) {
    // Files loaded by a plugin are listed with a namespace prefix.
    const input = path.relative(root, path.resolve(root, name.replace(/^[\w-]+:/, '')));
    const place = /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input)?.[1];
    if (place !== undefined) found.add(place);
  }
  return [...found];
}

const licenseFileNames = [
  'LICENSE',
  'LICENSE.md',
  'LICENSE.txt',
  'LICENCE',
  'license',
  'LICENSE-MIT',
  'COPYING',
  'NOTICE',
];

/** Collects the license texts of the given package directories. Throws if a directory is not a package. */
export async function licenses(places: readonly string[]): Promise<string> {
  const runtime = path.join(path.dirname(path.dirname(process.execPath)), 'LICENSE');
  const parts = [`Trellis contains the following third-party software.\n`];
  for (const place of places) {
    const dir = path.join(root, place);
    const about = JSON.parse(await readFile(path.join(dir, 'package.json'), 'utf8')) as {
      readonly [field in 'name' | 'version' | 'license']?: unknown;
    };
    const license = typeof about.license === 'string' ? about.license : 'see below';
    parts.push(`== ${String(about.name)} ${String(about.version)}: ${license}\n`);
    const texts = licenseFileNames
      .map((name) => path.join(dir, name))
      .filter((file) => existsSync(file));
    for (const file of texts) parts.push(await readFile(file, 'utf8'));
  }
  if (existsSync(runtime))
    parts.push(`== Node.js ${process.versions.node}\n`, await readFile(runtime, 'utf8'));
  return parts.join('\n');
}

async function publish({ file, sha256, sizeBytes }: Archive): Promise<void> {
  await writeFile(`${file}.sha256`, `${sha256}  ${path.basename(file)}\n`);
  const mebibytes = (sizeBytes / 2 ** 20).toFixed(1);
  console.log(`${path.relative(process.cwd(), file)} (${mebibytes} MiB, sha256 ${sha256})`);
}

if (import.meta.main) {
  const { values } = parseArgs({ options: { 'bundle-only': { type: 'boolean', default: false } } });
  const dist = path.join(root, 'dist');
  const bundle = await buildBundle(dist, buildVersion(), (dir) =>
    addOtherRuntime(dir).catch((error: unknown) =>
      console.error(`Warning: the bundle can only admit ${process.arch} hosts. ${String(error)}`),
    ),
  );
  await publish(bundle);
  if (!values['bundle-only']) {
    if (hasDpkgDeb()) await publish(await buildDebianPackage(bundle, dist));
    else
      console.error(
        'The Debian package was not built, because dpkg-deb is missing. Install dpkg and build again.',
      );
  }
}
