/** Runs every example from the help pages against a simulated cluster, with normal text output. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseArgs } from '../../../daemon/cli/args.ts';
import { commands } from '../../../daemon/commands/table.ts';
import type { ErrorCode } from '../../../daemon/base/errors.ts';
import { passphrase } from '../../page/create-cluster.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine, wordsOf } from './simulated-cli.ts';
import { sampleKey } from '../accounts/sample-key.ts';

const files = {
  'site.yaml': `apiVersion: trellis/v1
roles: { web: {} }
config: { shop.currency: { default: EUR } }
files:
  shop.ini: { template: 'currency={{ config.shop.currency }}' }
  nginx.conf: { content: 'events {}' }
services:
  site: { role: web, image: demo/site:7, count: { perRole: 2 }, ports: [{ name: http, container: 80 }] }
  api: { role: web, image: demo/api:1, ports: [{ name: http, container: 80 }] }
  mail: { role: web, image: demo/mail:1 }
  agent: { role: web, image: demo/agent:1, count: { perHost: 1 } }
  db: { role: web, image: demo/db:1, exclusive: true, ports: [{ name: sql, container: 5432 }] }
  backup: { role: web, image: demo/backup:1, run: '@daily' }
`,
  'compose.yaml': `name: shop
services:
  web: { image: demo/shop:3, restart: always, volumes: ['data:/data'] }
volumes: { data: {} }
`,
  'production.yaml': 'services:\n  web: { environment: { MODE: production } }\n',
  'nginx.conf': 'events { worker_connections 64; }\n',
  'carla.pub': `${sampleKey(1)} carla@laptop\n`,
  'deploy.pub': `${sampleKey(2)}\n`,
  pass: passphrase,
  code: 'not a code',
  'key.pem': 'not a key\n',
  'production.env': 'PASSWORD=word\n',
  'secrets.yaml': 'apiVersion: trellis/v1\nsecrets: { session-key: { generate: 32 } }\n',
  'shop.ini': 'host={{ host.name }}\n',
};

/** These need a part that the simulated hosts lack: processes, the lease guard, or a plugin. Only end-to-end tests can run them. */
const needRealHost =
  /^(adopt|eject|project (import-dir|catalog coolify https|fork shop(?! --(backup|rm)))|host accept-paths|cp|forward|daemon|dev|context|lock|link add|git (add|inspect)|oidc set|image auto-update shop --window|channel (add|test|rm)|ssh|prepare-image|host (reid|static-ip)|storage verify|hw (open|install|clone|rescue)|system build|mirror|pool add|backup|repository (add|init|rm)|lb (config|adopt)|firewall (show|keep)|storage (snapshot|rollback|convert|move|copy) shop)\b/;

/** Examples that do not exit with 0 here, with their expected exit code or error code. The first match applies. */
const endings: readonly (readonly [RegExp, number | ErrorCode])[] = [
  [/^totp enable/, 'TOTP_REFUSED'],
  [/^totp (disable|reset)/, 'CONFLICT'],
  // These commands wait for something that never happens here, until they are interrupted.
  [/^(invite (--wait|watch)|logs .*-f\b|events -f|live|job run|site add (example|:5432))/, 130],
  [/^logs site --attempt/, 1],
  // Simulated hosts run no commands.
  [/^(task run --role|check run)/, 1],
  [/^project (versions|rollback) .*3f2a/, 'NOT_FOUND'],
  // The project has one deployment, which is not held.
  [/^project deployments shop 7/, 'NOT_FOUND'],
  [/^project (rollback shop --before|deployments shop --confirm)/, 'CONFLICT'],
  // The project has no backups and no forks, and no catalog has been added.
  [/^project fork shop --backup/, 'CONFLICT'],
  [/^(project fork shop --rm|(import|project templates) coolify)/, 'NOT_FOUND'],
  // No issuer is set. page/single-sign-on runs these commands with one.
  [/^oidc map/, 'CONFLICT'],
  [/^oidc unmap/, 'NOT_FOUND'],
  // Simulated hosts have no load balancer that could update DNS records.
  [/^site take-over/, 'CONFLICT'],
  [/^task (log|stop)/, 'NOT_FOUND'],
  // Simulated engines have no registry.
  [/^image (outdated|update)/, 1],
  [/^init/, 'ALREADY_MEMBER'],
  [/^plan (approve|withdraw)/, 'CONFLICT'],
  // Simulated hosts are not installed from a bundle.
  [/^upgrade --all --to/, 'FILE_INVALID'],
  [/^upgrade rollback h2/, 1],
  [/^upgrade (h2|--all|rollback|approve)/, 'CONFLICT'],
  [/^leave --dry-run/, 0],
  // h3 has the primary data of a storage.
  [/^host sole-copies h3/, 1],
  [/^(leave|host (rescan|remove)|role (create|delete)|file rm)/, 'CONFLICT'],
  [/^(image push|site add --domain)/, 'IMAGE_UNAVAILABLE'],
  // Simulated guards refuse everything except a switch and a release.
  [/^(lease (un)?park|env force-voters|lease force-active db --yes)/, 3],
  [/^lease force-active db$/, 'CONFIRMATION_NEEDED'],
  // These examples name a code, a key or an object that this cluster does not have.
  [/^(join|operator recover|cert put|operator add .* staging|env set level)/, 'INVALID'],
  [/^project set-variables .*--from-file/, 'INVALID'],
  [/^(hw (show|reboot|forget)|system rm|pool (rm|discard)|storage (grow|repair))/, 'NOT_FOUND'],
  [/^system (update|show|diff)/, 'CONFLICT'],
  // The cluster has one environment. ../promotion/ runs these commands in a chain.
  [/^(promote --from|env diff)/, 2],
  [/^promote/, 'CONFLICT'],
  [/^change (\w+ 1\.3|rm)/, 'NOT_FOUND'],
  [/^operator enter/, 'OPERATOR_CODE_REFUSED'],
  [/^login --operator/, 'LOGIN_REFUSED'],
  [
    /^(conflicts pick|volume rm|image rm demo|cert (renew|rm)|alert ack daemon|map --lane|service rm)/,
    'NOT_FOUND',
  ],
  [/^(storage (files|cat|cp|clone)|git \w+ shop)/, 'NOT_FOUND'],
  [/^(storage (init|restore|discard|rm)|operator (revert ann|rm ben --yes))/, 'NOT_FOUND'],
];

/** Commands that run before an example, to create what it refers to. */
const preparations: readonly (readonly [RegExp, string])[] = [
  [/^role add --all-but/, 'role create lb'],
  [/^address set/, 'role create edge'],
  [/^firewall allow .*gateway/, 'role create gateway'],
  [/^(exec db|lease release db)/, 'lease switch db --to h2 --yes'],
  [/^host sole-copies/, 'lease switch shop --to h3 --yes'],
  [/^link rm/, `link allow dev ${'1'.repeat(32)}`],
  [/^secret renew/, 'apply -f secrets.yaml'],
  [/^secret rollback/, 'secret put db-password key.pem'],
  [/^secret rm/, 'secret put old-token key.pem'],
  [/^site show/, 'site add shop.example.com --service api --tls off --no-wait'],
  [/^down( --dry-run| shop)/, 'apply -f compose.yaml --role web'],
  [/^down -f/, 'apply -f site.yaml --overwrite'],
  [/^down -f/, 'site rm :5432'],
  [/^down -f/, 'site rm example.com/api'],
];

/** These remove or block what other examples need, so they run last, in this order. */
const destructive = [
  /^operator rm/,
  /^lease (release|park|unpark|yield)/,
  /^lease (freeze|unfreeze)/,
  /^host set/,
  /^(service|project) stop/,
  /^host (drain|undrain)/,
  /^role rm/,
  /^lease force/,
  /^site rm/,
  /^down/,
  /^env set/,
  /^env force/,
  /^host remove/,
  /^host rename/,
  /^operator passwd/,
  /^logout/,
];
const rankOf = (line: string): number => destructive.findIndex((one) => one.test(line));

const examples = commands
  .flatMap((command) => command.examples)
  .map((example) => /trellis (.*?)(?: >.*|\))?$/.exec(example)?.[1] ?? '')
  .filter((line) => !needRealHost.test(line))
  .toSorted((a, b) => rankOf(a) - rankOf(b));

const [before, dir] = [process.cwd(), mkdtempSync(join(tmpdir(), 'trellis-examples-'))];
let world: PageWorld;

beforeAll(async () => {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  process.chdir(dir);
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
  for (const file of ['site.yaml', 'compose.yaml'])
    expect(await runLine(world, `apply -f ${file} --wait`)).toMatchObject({ exit: 0 });
});

afterAll(async () => {
  process.chdir(before);
  await world.stop();
  rmSync(dir, { recursive: true });
});

/** Replaces an example's placeholder IDs with real ones, and a site's domain with an IP address to avoid DNS queries. */
async function withRealIds(line: string): Promise<string> {
  if (line.startsWith('site ')) return line.replace(/(shop\.)?example\.com/, '127.0.0.1');
  const ids: Readonly<Record<string, () => Promise<string>>> = {
    '3f2a9c': async () => (await world.call<{ id: string }>('invite/create')).id,
    '3c0ffee12345': async () => (await world.call<{ id: string }>('plan/show')).id,
    '3f2a91b0c4d2': async () => {
      const edit = { host: 'h1', pairs: [`note=${line.length}`] };
      return (await world.call<{ hash: string }>('host/set', edit)).hash;
    },
  };
  const words = line.split(' ').map(async (word) => (await ids[word]?.()) ?? word);
  return (await Promise.all(words)).join(' ');
}

test.each(examples)('trellis %s', async (line) => {
  const [, ending = 0] = endings.find(([pattern]) => pattern.test(line)) ?? [];
  for (const [pattern, preparation] of preparations)
    if (pattern.test(line)) await runLine(world, await withRealIds(preparation));
  if (line.startsWith('operator grant')) world.addOperator('ben', [{ right: 'viewer' }]);
  if (/^(status$|exec db|lease release db|host sole-copies)/.test(line)) world.pass(10_000);
  const typed = await withRealIds(line);
  const { command, params } = parseArgs(commands, wordsOf(line));
  if (command.flags?.some(({ name }) => name === 'dry-run') && params['dryRun'] !== true) {
    const { output } = await runLine(world, `${typed} --dry-run`);
    expect(output).not.toMatch(/INTERNAL|\[object /);
  }
  const asksPassphrase = /^(init|login|totp|operator (enter|passwd)|site hash-password)/.test(line);
  const { exit, output } = await runLine(world, typed, {
    ...(asksPassphrase && { answers: [passphrase, passphrase, passphrase] }),
    ...(ending === 130 && { forMs: 2_000 }),
  });
  const code = /^error (\w+):/m.exec(output)?.[1];
  expect(typeof ending === 'number' ? exit : code, output).toBe(ending);
  expect(code).not.toBe('INTERNAL');
  if (!line.startsWith('help')) expect(output).not.toMatch(/\bundefined\b|\bNaN\b|\[object /);
});
