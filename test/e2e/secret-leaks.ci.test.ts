/**
 * Gives a distinct value to every input that takes a secret, and searches for the values wherever the manual says that
 * they do not appear. Each place must also contain a known text, so that an empty place fails.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import { base32nopad } from '@scure/base';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { allOperations, type OperationsDeps } from '../../daemon/operations/all-operations.ts';
import type { InviteAnswer } from '../../daemon/answers/invite.ts';
import { totpCode } from '../../daemon/trust/second-factor.ts';
import { eventually } from '../await.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { makeImage } from '../testbed/image.ts';
import { readParams, readsWithoutObject } from '../testbed/leak-reads.ts';
import { Markers, type Audience } from '../testbed/markers.ts';
import { Testbed } from '../testbed/testbed.ts';
import { traceFile, TracedHost, transcript } from '../testbed/traced-host.ts';
import type { Client, Params } from '../../daemon/commands/client.ts';

type Fields = Record<'token' | 'code' | 'url' | 'recovery' | 'secret' | 'setup', string>;

const soon = { withinMs: 20_000, everyMs: 200 };
const [image, server] = ['demo/app:1', '127.0.0.1:8099'];
const markers = new Markers();
const secret = (input: string): string => markers.create(input);
/** Plain variables and commands are part of the configuration, and are hidden only from viewers. */
const variable = (input: string): string => markers.create(input, 'operators');
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const passphrase = secret('init passphrase');
const newPassphrase = secret('new passphrase');
const updatedVariable = variable('service update variable');
const unknownValue = secret('unknown parameter');
const responses: [call: string, text: string][] = [];
const streams = { events: '', live: '' };

let cluster: TracedHost;
let host: LocalHost;
let servers: HostProcess;
let admin: Client, operator: Client, viewer: Client;
let viewerHeaders: Record<string, string>;
let invite: InviteAnswer;
let recovery: string;
let totpSecret: string;

const currentCode = (): string => totpCode(base32nopad.decode(totpSecret), Date.now());

/** Makes a call that must end with this code, and keeps the response for the search. */
async function send(client: Client, call: string, params: Params, expected = 'ok'): Promise<void> {
  const { code, text } = await transcript(client, call, params);
  expect.soft(code, `${call}: ${text.slice(0, 400)}`).toBe(expected);
  responses.push([call, text]);
}

/** Makes a call as the admin, after it has been rejected for an unknown parameter and for a missing permission. */
async function give(call: string, params: Params, expected = 'ok'): Promise<void> {
  await send(admin, call, { ...params, unknown: unknownValue }, 'USAGE');
  await send(viewer, call, params, 'FORBIDDEN');
  await send(admin, call, params, expected);
}

async function cli(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await cluster.trellis(0, args, 30_000);
  expect.soft(code, stdout + stderr).toBe(0);
  responses.push([`trellis ${args[0]}`, stdout + stderr]);
}

/** Creates an operator over HTTPS, and returns their token. */
async function addOperator(name: string, right: string): Promise<string> {
  const { code } = await cluster.ask<Fields>(0, 'operator/add', { name, right });
  const params = {
    code: markers.add('operator code', code),
    passphrase: secret('enter passphrase'),
  };
  const { token } = (await cluster.overHttps().call('operator/enter', params)) as Fields;
  return markers.add(`token of the ${right}`, token);
}

async function follow(name: keyof typeof streams, path: string, body?: Params): Promise<void> {
  const response = await cluster.fetch(path, viewerHeaders, body);
  response.on('data', (chunk: Buffer) => (streams[name] += chunk.toString()));
}

function search(place: string, data: string | Buffer, reader: Audience, control?: string): void {
  expect.soft(markers.leaksIn(data, reader), place).toEqual([]);
  if (control !== undefined)
    expect.soft(data.includes(control), `${place} has ${control}`).toBe(true);
}

/** Returns the paths and the uncompressed contents of the files below a directory of the host. */
function readFiles(dir: string): Promise<(readonly [string, Buffer])[]> {
  const read = (path: string): readonly [string, Buffer] => {
    const [name, bytes] = [path.slice(host.rootPath.length), readFileSync(path)];
    if (name.endsWith('.zst')) return [name, zstdDecompressSync(bytes)];
    return [name, bytes.toString('hex', 0, 3) === '1f8b08' ? gunzipSync(bytes) : bytes];
  };
  // The daemon may remove a temporary file at any time.
  return eventually(
    () =>
      readdirSync(host.rootPath + dir, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ parentPath, name }) => read(join(parentPath, name))),
    soon,
  );
}

beforeAll(async () => {
  cluster = new TracedHost(await Testbed.create({ hosts: 1 }));
  host = cluster.bed.host(0);
  const script =
    'trap exit TERM; echo "started with $DB_PASSWORD"; cat /run/secrets/*; echo; httpd -f & wait';
  [servers] = await Promise.all([
    cluster.start(),
    makeImage(host, image, { command: ['sh', '-c', script] }),
  ]);
  const founding = { name: 'testbed', env: 'prod', operator: 'ada', roles: ['web'], passphrase };
  admin = cluster.overSocket();
  ({ recovery } = (await admin.call('cluster/init', founding)) as Fields);
  markers.add('recovery key', recovery.split(':').at(-1)!);
  await cluster.waitReady(1);
  await cluster.waitVoters(1);
  // No host joins. A file in place of this directory saves the seconds in which the daemon would pack a bundle.
  host.writeFile('/var/lib/trellis/bundle', '');
  invite = (await admin.call('invite/create', {})) as InviteAnswer;
  cluster.caPem = invite.caPem;
  operator = cluster.overHttps(await addOperator('otto', 'operator'));
  const token = await addOperator('vera', 'viewer');
  [viewer, viewerHeaders] = [cluster.overHttps(token), { authorization: `Bearer ${token}` }];
  await follow('events', '/api/v1/events');
  await follow('live', '/api/v1/cluster/live', {});
});

afterAll(() => cluster?.destroy());

describe('the configuration takes marked values', () => {
  test('as secrets and channel URLs', async () => {
    await give('secret/put', { name: 'put', secretValue: secret('secret put') });
    await give('secret/put', {
      name: 'volatile',
      volatile: true,
      encoding: 'base64',
      secretValue: base64(secret('volatile secret')),
    });
    await give('secret/put', { name: 'a b', secretValue: secret('rejected secret') }, 'INVALID');
    await give('secret/import', { secrets: { imported: secret('secret import') } });
    const channel = { name: 'hook', type: 'webhook', afterMs: 0 };
    await give(
      'channel/add',
      { ...channel, secretUrl: `ftp://${server}/${secret('rejected channel URL')}` },
      'INVALID',
    );
    await give('channel/add', {
      ...channel,
      secretUrl: `http://ann:${secret('channel password')}@${server}/hook/${secret('channel URL')}`,
    });
    await give('channel/add', {
      ...channel,
      name: 'broken',
      secretUrl: `http://${server}/${secret('failing channel URL')}`,
    });
  });

  test('in a desired-state file, and as registry credentials', async () => {
    const login = markers.add('registry login', `ann:${secret('registry password')}`);
    await give('secret/put', { name: `registry.${server}`, secretValue: login });
    const text = `apiVersion: trellis/v1
config: { color: { default: red }, smtp: { secret: true } }
secrets: { sent: {} }
files: { settings: { template: '{{ secret.imported }}' } }
services:
  app:
    role: web
    image: ${image}
    count: 1
    ports: [80]
    secrets: [volatile, sent]
    files: [{ file: settings, mount: /etc/settings }]
    env: { DB_PASSWORD: '{{secret.put}}', SMTP: '{{config.smtp}}', PLAIN: '${variable('file variable')}' }
    labels: { note: '${variable('label')}' }
    health: { exec: [echo, '{{secret.put}}', '${variable('health command')}'] }
  nightly: { role: web, image: ${image}, run: '0 0 29 2 *', command: [sh, -c, 'echo {{secret.put}}; exit 1', '${variable('command')}'] }
  private: { role: web, image: '${server}/private:1', count: 1 }
`;
    const secrets = { sent: base64(secret('apply secrets')), smtp: base64(secret('secret value')) };
    await give('desired/apply', { text: `${text}unknown: 1`, secrets }, 'FILE_INVALID');
    await give('desired/apply', { text, secrets });
    await give('desired/apply', { text, set: { smtp: secret('apply --set') } });
    await give('config/set', { name: 'smtp', text: secret('config set') }, 'CONFLICT');
    await give('service/update', {
      service: 'app',
      now: true,
      variables: { MODE: updatedVariable },
    });
    await send(admin, 'job/run', { job: 'nightly', timeoutMs: 15_000 });
    await eventually(() => servers.log().includes(base64(login)), {
      ...soon,
      what: 'the registry login',
    });
  });
});

describe('projects and changes take marked values', () => {
  test('in the files of a Compose project', async () => {
    const files = {
      '.env': `DB_PASSWORD=${secret('.env')}\nCHOSEN=${secret('apply --secret')}\n`,
      'web.env': `API_TOKEN=${secret('env_file')}\nMODE=${variable('plain env_file entry')}\n`,
      'key.txt': secret('Compose secret'),
      'compose.yaml': `services:
  web:
    image: ${image}
    env_file: web.env
    secrets: [key]
    configs: [login]
    environment:
      DB_PASSWORD: \${DB_PASSWORD}
      CHOSEN: \${CHOSEN}
      ADMIN_PASSWORD: ${secret('Compose environment')}
      DATABASE: postgres://ann:${secret('Compose URL')}@db/shop
secrets: { key: { file: key.txt } }
configs: { login: { content: 'ann \${DB_PASSWORD}' } }
`,
      'share.yaml': `name: share
services: { reader: { image: '${image}', volumes: ['scans:/scans'] } }
volumes:
  scans:
    driver_opts: { type: cifs, device: //127.0.0.1/scans, o: 'addr=127.0.0.1,username=ann,password=${markers.create('CIFS password', 'root')}' }
`,
    };
    for (const [name, text] of Object.entries(files)) host.writeFile(`/root/shop/${name}`, text);
    await cli('apply', '-f', '/root/shop/compose.yaml', '--secret', 'CHOSEN', '--verbose', '--yes');
    await cli('apply', '-f', '/root/shop/share.yaml', '--yes');
  });

  test('as the variables of a package', async () => {
    const content = base64(
      `services: { web: { image: '${image}', environment: [DB_PASSWORD, API_TOKEN] } }`,
    );
    const params = (input: string): Params => ({
      name: 'wiki.yaml',
      role: 'web',
      content,
      envFile: base64(`DB_PASSWORD=${secret(`${input} --env-file`)}\n`),
      set: { API_TOKEN: secret(`${input} --set`) },
    });
    await give('package/import', params('rejected import'), 'CONFLICT');
    await give('package/import', { ...params('import'), unsigned: true });
  });

  test('in a promotion', async () => {
    const text = `apiVersion: trellis/v1
change: v1
fields:
  secrets/promoted: [null, true]
  services/nightly/env/PROMOTED: [null, '{{secret.promoted}}']
  services/nightly/env/PLAIN: [null, '${variable('promoted variable')}']
`;
    const params = { text, fileName: 'v1.yaml', set: { promoted: secret('promote --set') } };
    await send(viewer, 'cluster/promote', params, 'CONFLICT');
    await send(admin, 'cluster/promote', params);
    await send(admin, 'change/publish', { name: 'v2' });
  });
});

describe('sites take marked values', () => {
  test('as keys, passwords and variables of sites', async () => {
    await host.mustExec(`cd /root; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 \\
      -subj /CN=trellis.test -addext subjectAltName=DNS:trellis.test -keyout site.key -out site.crt`);
    const [chain, key] = [host.readFile('/root/site.crt'), host.readFile('/root/site.key')];
    // This part of the file encodes only private bytes.
    markers.add('cert put key', key.split('\n')[2]!.slice(0, 24), 'root');
    await give('cert/put', { name: 'own', chain, key: secret('rejected key') }, 'INVALID');
    await give('cert/put', { name: 'own', chain, key });
    const hashed = await transcript(admin, 'site/hash-password', {
      user: 'ann',
      password: secret('site password'),
    });
    const hash = markers.add(
      'site password hash',
      /\$[\w$./=]+/.exec(hashed.text)![0],
      'operators',
    );
    const site = {
      domain: 'blog.test',
      service: 'blog',
      role: 'web',
      image,
      port: 80,
      tls: 'off',
      noWait: true,
    };
    await give(
      'site/add',
      { ...site, credentials: [`ann:${secret('unhashed site password')}`] },
      'INVALID',
    );
    await give('site/add', {
      ...site,
      credentials: [`ann:${hash}`],
      environment: { MODE: variable('site add variable') },
    });
    await send(admin, 'site/add', {
      domain: 'trellis.test',
      service: 'trellis',
      lb: 'web',
      tls: 'own',
      noWait: true,
    });
  });
});

describe('backups and commands take marked values', () => {
  test('as passwords, credentials and URLs of repositories', async () => {
    const sessionToken = secret('S3 session token');
    const s3 = `AWS_ACCESS_KEY_ID=ann\nAWS_SECRET_ACCESS_KEY=${secret('S3 key')}\nAWS_SESSION_TOKEN=${sessionToken}\n`;
    await give('secret/import', { secrets: { restic: secret('repository password'), s3 } });
    const disk = { name: 'disk', url: '/mnt/restic', passwordSecret: 'restic' };
    const bucket = { ...disk, url: `s3:http://${server}/bucket`, credentialsSecret: 's3' };
    await give(
      'repository/add',
      { ...bucket, url: `s3:http://ann:${secret('repository URL')}@${server}/b` },
      'INVALID',
    );
    await give(
      'repository/add',
      { ...disk, passwordSecret: secret('password as a name') },
      'INVALID',
    );
    await give('repository/add', bucket, 'CONFLICT');
    expect.soft(servers.log()).toContain(sessionToken);
    await host.mustExec("ssh-keygen -q -t ed25519 -N '' -f /root/sftp");
    const key = host.readFile('/root/sftp');
    markers.add('SFTP key', key.split('\n')[4]!.slice(8, 40));
    await give('secret/put', { name: 'sftp', secretValue: key });
    const sftp = { ...disk, url: 'sftp:ann@127.0.0.1:/srv', credentialsSecret: 'sftp' };
    await give('repository/add', sftp, 'CONFLICT');
    await give('repository/add', disk);
    await give('secret/put', { name: 'restic', addKey: true, secretValue: secret('--add-key') });
  });

  test('as the output of a failing backup.command', async () => {
    const output = markers.create('backup.command output', 'root');
    host.writeFile('/usr/local/bin/upload', `#!/bin/sh\necho ${output} >&2\nexit 1\n`, 0o755);
    await send(admin, 'env/set', { key: 'backup.command', value: ['/usr/local/bin/upload'] });
    await send(operator, 'backup/cluster', {});
  });

  test('as arguments and variables of exec', async () => {
    for (const service of ['app', 'shop-web', 'wiki-web'])
      await eventually(async () => {
        expect((await transcript(viewer, 'service/logs', { service, text: true })).text).toContain(
          'started with',
        );
        return true;
      }, soon);
    const cmd = ['true', secret('exec argument')];
    const environment = { MODE: secret('exec variable') };
    await give('service/exec', { service: 'shop-web', cmd, environment });
    await give(
      'service/exec',
      { service: 'none', cmd: [`A=${secret('exec assignment')}`] },
      'NOT_FOUND',
    );
  });
});

describe('programs that print their credentials take marked values', () => {
  test('as the token of a provider', async () => {
    host.writeFile('/etc/trellis/providers/own', '#!/bin/sh\ncat >&2; exit 75\n', 0o755);
    await give('secret/put', { name: 'cloud', secretValue: secret('provider token') });
    const provider = '{ name: own, size: small, max: 1, secret: cloud }';
    const text = `apiVersion: trellis/v1\nroles: { rented: { provider: ${provider} } }`;
    const result = await transcript(admin, 'desired/apply', { text, source: 'cloud' });
    search("the provider's error", result.text, 'operators', '***');
  });

  test('as the variables of a DNS hook', async () => {
    const outside = await ExternalMachine.beside(cluster);
    host.writeFile('/usr/local/bin/dns', '#!/bin/sh\necho "bad $DNS_TOKEN"; exit 1\n', 0o755);
    await give('secret/put', { name: 'dns', secretValue: `DNS_TOKEN=${secret('DNS token')}` });
    await cli('env', 'set', 'acme.directory', await outside.startAuthority(86_400));
    await cli('env', 'set', 'acme.dnsHook', '/usr/local/bin/dns');
    await cli('env', 'set', 'acme.dnsSecret', 'dns');
    await send(admin, 'site/add', { domain: '*.blog.test', service: 'blog', noWait: true });
    await eventually(async () => {
      expect((await transcript(viewer, 'cert/ls', {})).text).toContain('bad ***');
      return true;
    }, soon);
  });
});

describe('logins take marked values', () => {
  test('as codes and tokens', async () => {
    const { code, caPem } = invite;
    const anyone = cluster.overHttps();
    await send(anyone, 'join/check', { code: markers.add('invitation code', code) });
    await send(admin, 'cluster/join', { code, caPem, peers: invite.peers }, 'ALREADY_MEMBER');
    await send(
      anyone,
      'operator/enter',
      { code: secret('wrong operator code'), passphrase },
      'OPERATOR_CODE_REFUSED',
    );
    const issuer = { url: 'http://127.0.0.1:1', clientId: 'trellis' };
    await send(admin, 'oidc/set', { ...issuer, clientSecret: secret('client secret') }, 'CONFLICT');
    const response = {
      secret: 'a'.repeat(43),
      url: `https://a.test/?code=${secret('issuer code')}`,
    };
    await send(anyone, 'oidc/finish', response, 'SIGN_ON_REFUSED');
    const { url } = await cluster.ask<Fields>(0, 'operator/link');
    const link = { code: markers.add('login link', url.split('#code=')[1]!) };
    markers.add('token of a link', ((await anyone.call('operator/redeem', link)) as Fields).token);
    const { token } = await cluster.ask<Fields>(0, 'display/add', { name: 'wall', metrics: true });
    await send(
      cluster.overHttps(markers.add('display token', token)),
      'host/ls',
      {},
      'LOGIN_REQUIRED',
    );
    await send(cluster.overHttps(secret('wrong token')), 'host/ls', {}, 'LOGIN_REQUIRED');
  });

  test('as passphrases and the recovery key', async () => {
    const login = { operator: 'ada', passphrase: newPassphrase };
    await send(admin, 'operator/passwd', { passphrase, newPassphrase });
    await send(admin, 'operator/login', login);
    const registry = await cluster.fetch('/v2/', {
      host: 'trellis.test',
      authorization: `Basic ${base64(`ada:${newPassphrase}`)}`,
    });
    expect.soft(registry.resume().statusCode).toBe(200);
    await send(
      cluster.overHttps(),
      'operator/login',
      { ...login, passphrase: secret('wrong passphrase') },
      'LOGIN_REFUSED',
    );
    await send(admin, 'operator/recover', { recovery: secret('wrong recovery key') }, 'INVALID');
    await send(admin, 'operator/recover', {
      recovery,
      check: true,
      passphrase: secret('recover passphrase'),
    });
  });

  test('as a second factor', async () => {
    const given = { passphrase: newPassphrase };
    const prepared = (await admin.call('totp/prepare', given)) as Fields;
    totpSecret = markers.add('TOTP secret', prepared.secret);
    const params = { ...given, setup: prepared.setup, code: currentCode() };
    const enabled = (await admin.call('totp/enable', params)) as { recoveryCodes: string[] };
    const [code] = enabled.recoveryCodes.map((one) => markers.add('recovery code', one));
    await cluster.overHttps().call('operator/login', { ...given, operator: 'ada', code });
  });
});

/** What the responses to a viewer and to an operator must contain. */
const readControls: Record<string, readonly [viewer: string, operator: string]> = {
  'audit/ls': ['import', 'import'],
  'change/show': ['(hidden)', updatedVariable],
  'desired/export': ['(hidden)', updatedVariable],
  'events/ls': ['shop-web', 'shop-web'],
  'history/ls': ['MODE', 'MODE'],
  'log/search': ['started with ***', 'reconcile.failed'],
  'secret/ls': ['shop.DB_PASSWORD', 'promoted'],
  'service/logs': ['started with ***', 'started with ***'],
  'service/show': ['(hidden)', updatedVariable],
};

describe('no marked value appears', () => {
  test('in the responses of read commands to a viewer, and no secret in those to an operator', async () => {
    await send(admin, 'env/create', { name: 'staging', before: 'prod', empty: true });
    // Otherwise, `invite watch` would wait for a host.
    await send(admin, 'invite/revoke', { id: invite.id });
    const params = await readParams(cluster, invite.id);
    const operations = allOperations({
      clock: { monotonicMs: () => 0 },
    } as unknown as OperationsDeps);
    for (const { group, command, access, isMutation } of operations) {
      const call = `${group}/${command}`;
      const isRead = access === 'viewer' && (!isMutation || call in params);
      // The live stream never ends, and has been followed from the start.
      if (!isRead || call === 'cluster/live') continue;
      const readers = [
        [viewer, 'viewers'],
        [operator, 'operators'],
      ] as const;
      for (const [index, [client, reader]] of readers.entries()) {
        const results = await Promise.all(
          (params[call] ?? [{}]).map((one) => transcript(client, call, one)),
        );
        const text = results.map((result) => result.text).join('\n');
        if (!readsWithoutObject.includes(call))
          expect
            .soft(
              results.map(({ code }) => code),
              `${call}: ${text.slice(0, 300)}`,
            )
            .toContain('ok');
        // The history hides variables from operators too.
        const audience = call === 'history/ls' ? 'viewers' : reader;
        search(`${call} for ${reader}`, text, audience, readControls[call]?.[index]);
      }
    }
  });

  test('in the responses to the calls that took them', () => {
    for (const [call, text] of responses) search(call, text, 'operators');
    expect(responses.join()).toContain('shop.DB_PASSWORD');
  });

  test('in streams, metrics and notifications', async () => {
    search('the event stream', streams.events, 'viewers', 'shop-web');
    search('the live stream', streams.live, 'viewers', 'shop-web');
    search(
      'metrics',
      await readText(await cluster.fetch('/metrics', viewerHeaders)),
      'viewers',
      'shop-web',
    );
    const messages = (): string =>
      servers
        .log()
        .match(/^webhook .*/gm)
        ?.join('\n') ?? '';
    await eventually(() => messages().includes('private'), {
      ...soon,
      what: 'a message about the failed pull',
    });
    search('the webhook', messages(), 'viewers');
  });
});

describe('no marked value is left on the host', () => {
  test("in the daemon's log and the arguments of its processes", () => {
    search("the daemon's log", cluster.log(0), 'operators', 'reconcile.failed');
    // Every user of a host can read the arguments of a process.
    const trace = host.readFile(traceFile);
    search('process arguments', trace, 'viewers', 'execve("/usr/local/bin/upload"');
    expect(trace.includes('"key", "add"'), 'restic was traced').toBe(true);
  });

  test('in the audit file, the state directory and a cluster backup', async () => {
    await send(admin, 'backup/create', { file: '/var/lib/trellis/manual.backup' });
    const audit = (await readFiles('/var/lib/trellis/audit')).map(([, bytes]) => bytes);
    search('the audit file', Buffer.concat(audit), 'viewers', 'import');
    const files = await readFiles('/var/lib/trellis');
    const leaks = files.flatMap(([path, bytes]) =>
      markers
        .leaksIn(bytes, path.endsWith('.backup') ? 'viewers' : 'root')
        .map((leak) => `${path}: ${leak}`),
    );
    // SECURITY.md says that this hash is stored.
    expect
      .soft(leaks)
      .toEqual([expect.stringContaining('/displays.json: display token (SHA-256)')]);
    for (const control of [updatedVariable, 'started with ***', 'age-encryption.org'])
      expect
        .soft(
          files.some(([, bytes]) => bytes.includes(control)),
          control,
        )
        .toBe(true);
  });
});

test('`init --restore` shows no marked value, and keeps the second factor', async () => {
  host.writeFile('/root/passphrase', newPassphrase, 0o600);
  await host.mustExec('mv /var/lib/trellis/manual.backup /root');
  await cli('leave', '--force', '--yes');
  await cli('init', '--restore', '/root/manual.backup', '--passphrase-file', '/root/passphrase');
  search('the output', responses.at(-1)![1], 'viewers', 'ada');
  search('the audit log', (await transcript(admin, 'audit/ls', {})).text, 'viewers', 'init');
  search("the daemon's log", cluster.log(0), 'operators');
  search('process arguments', host.readFile(traceFile), 'viewers');
  cluster.caPem = ((await admin.call('invite/create', {})) as InviteAnswer).caPem;
  const login = { operator: 'ada', passphrase: newPassphrase };
  await send(cluster.overHttps(), 'operator/login', login, 'TOTP_REQUIRED');
  await send(cluster.overHttps(), 'operator/login', { ...login, code: currentCode() });
});
