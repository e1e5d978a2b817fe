/** Makes the product's imports of I/O modules resolve to the replacements in `modules/`. See ADR 43. */
import { globSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

export const repository = new URL('../../../', import.meta.url);

/** Modules that reach the real machine. An export that the replacement lacks throws ENOSYS. */
const closed: Readonly<Record<string, string | null>> = {
  'node:fs': 'fs.ts',
  'node:fs/promises': 'fs-promises.ts',
  'node:child_process': 'child-process.ts',
  'node:net': 'net.ts',
  'node:http': 'http.ts',
  'node:https': 'http.ts',
  'node:os': 'os.ts',
  'node:timers/promises': 'timers.ts',
  'node:http2': null,
  'node:tls': null,
  'node:dgram': null,
  'node:dns/promises': 'dns.ts',
  'node:worker_threads': null,
};

/** Modules that keep the exports that the replacement lacks. */
const partial: Readonly<Record<string, string>> = {
  'node:crypto': 'crypto.ts',
  '@libp2p/crypto/keys': 'libp2p-keys.ts',
  'bootstrap/install/bundle-source.ts': 'bundle-source.ts',
  'crdt/codec.ts': 'codec.ts',
  'crdt/facts/topic.ts': 'fact-topic.ts',
  'crdt/facts/tunnel-fact.ts': 'tunnel-fact.ts',
  'crdt/levels.ts': 'levels.ts',
  'daemon/api/create-api.ts': 'api.ts',
  'daemon/base/crypto.ts': 'signatures.ts',
  'daemon/guard/memory/volatile-store.ts': 'volatile-store.ts',
  'daemon/guard/mesh/secure-channel.ts': 'secure-channel.ts',
  'daemon/net/local-addresses.ts': 'local-addresses.ts',
  'daemon/operations/images/image-hosts.ts': 'architectures.ts',
  'daemon/base/running-build.ts': 'running-build.ts',
  'daemon/trust/certificates.ts': 'certificates.ts',
  'plugins/backups/restic/locks.ts': 'restic-locks.ts',
  'plugins/generated/daemon.ts': 'plugins.ts',
  'plugins/git/remote.ts': 'git-remote.ts',
  'plugins/inventory/inventory.ts': 'inventory.ts',
  'plugins/shared/find-program.ts': 'find-program.ts',
  'daemon/system/launcher.ts': 'launcher.ts',
  'daemon/base/one-at-a-time.ts': 'one-at-a-time.ts',
  'plugins/storage/host/btrfs/pool.ts': 'btrfs-pool.ts',
};

const packages: Readonly<Record<string, string>> = {
  dockerode: 'dockerode.ts',
  libp2p: 'libp2p.ts',
};

const scheme = 'simulated:';

function urlOf(replacement: string): string {
  return new URL(`modules/${replacement}`, import.meta.url).href;
}

function isProduct(url = ''): boolean {
  return /^(daemon|plugins|crdt|bootstrap)\//.test(url.replace(repository.href, ''));
}

function closedSource(name: string): string {
  const file = closed[name] ?? null;
  const names = Object.keys(process.getBuiltinModule(name) ?? {});
  return `
    ${file === null ? 'const own = {};' : `import * as own from '${urlOf(file)}';`}
    const missing = (name) => function () {
      throw Object.assign(new Error('ENOSYS: ${name} ' + name + ' is not simulated'), { code: 'ENOSYS' });
    };
    ${names.map((one) => `export const ${one} = own.${one} ?? missing('${one}');`).join('\n')}
    export default { ${names.join(', ')} };`;
}

function partialSource(name: string): string {
  const file = urlOf(partial[name]!);
  const real = name.endsWith('.ts') ? new URL(name, repository).href : import.meta.resolve(name);
  const own = readFileSync(new URL(file), 'utf8').matchAll(/^export (?:async )?\w+ (\w+)/gm);
  return `
    export * from '${real}';
    export { ${[...own].map(([, one]) => one).join(', ')} } from '${file}';`;
}

export function replaceModules(): void {
  const sources = new Map([
    ...Object.keys(closed).map((name) => [name, closedSource(name)] as const),
    ...Object.keys(partial).map((name) => [name, partialSource(name)] as const),
  ]);
  registerHooks({
    resolve: (specifier, context, next) => {
      if (!isProduct(context.parentURL)) return next(specifier, context);
      const name = specifier.startsWith('.')
        ? new URL(specifier, context.parentURL).href.replace(repository.href, '')
        : specifier;
      if (sources.has(name)) return { url: scheme + name, shortCircuit: true };
      return next(Object.hasOwn(packages, name) ? urlOf(packages[name]!) : specifier, context);
    },
    load: (url, context, next) =>
      url.startsWith(scheme)
        ? { format: 'module', source: sources.get(url.slice(scheme.length))!, shortCircuit: true }
        : next(url, context),
  });
}

/** Loads the modules that commands and plugins import on demand, because reading them later would take real time. */
export async function preloadModules(): Promise<void> {
  const patterns = [
    'daemon/{cli,commands,compose,operations}/**/*.ts',
    'plugins/*/{commands,cli/*}.ts',
    'plugins/{backups,block,capacity,secrets,upgrade}/{daemon,!(ui)/*,operations}.ts',
  ];
  for (const file of globSync(patterns, { cwd: repository })) {
    const url = new URL(file, repository);
    for (const [, path = ''] of readFileSync(url, 'utf8').matchAll(/\bimport\('(\.[^']+)'\)/g))
      if (!path.endsWith('/main.ts')) await import(new URL(path, url).href);
  }
}
