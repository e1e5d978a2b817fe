/** Implements `trellis context …`. */
import { X509Certificate } from 'node:crypto';
import { ClusterError } from '../../base/errors.ts';
import { ContextClient } from '../contexts/context-client.ts';
import {
  findContext,
  localContext,
  mayHaveDefault,
  readContexts,
  updateContexts,
} from '../contexts/saved.ts';
import { relay } from '../contexts/ssh.ts';
import { readFileText } from '../desired-input.ts';
import { listView } from '../../commands/layout.ts';
import { printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

const hostsMax = 10;

export async function run(run: Run): Promise<void> {
  const action = run.command.words[1] as 'add' | 'ls' | 'use' | 'rm' | 'relay';
  if (action === 'relay') await relay(run.options.socket);
  else await { add, ls: list, use, rm: remove }[action](run, String(run.params['name']));
}

async function add(run: Run, name: string): Promise<void> {
  const { terminal, params } = run;
  if (!/^[a-z0-9][a-z0-9-]{0,62}$/.test(name) || name === localContext)
    refuse(
      `a context needs a name of lowercase letters, digits and dashes, other than ${localContext}`,
    );
  const typed = (params['addresses'] as readonly string[])
    .flatMap((one) => one.split(/[\s,]+/))
    .filter(Boolean);
  const hosts = [...new Set(typed.map(parseAddress))].map((url) => ({ url }));
  if (hosts.length === 0 || hosts.length > hostsMax)
    refuse(`a context needs 1 to ${hostsMax} addresses`);
  const caPem =
    typeof params['ca'] === 'string' ? await readCertificate(run, params['ca']) : undefined;
  const known = readContexts(terminal.env);
  const previous = known.find((one) => one.name === name);
  const isDefault = previous?.isDefault ?? (known.length === 0 && mayHaveDefault());
  const client = new ContextClient(
    { name, hosts, caPem, isDefault, clusterId: '', env: '' },
    terminal,
  );
  const context = await client.verify().finally(() => client.close());
  updateContexts(terminal.env, (all) => [...all.filter((one) => one.name !== name), context]);
  const next = isDefault
    ? ', which is the default; run `trellis login`'
    : `; run \`trellis login --context ${name}\``;
  printAnswer(
    run,
    { name, isDefault },
    () => `${previous ? 'replaced' : 'added'} context ${name}${next}`,
  );
}

function parseAddress(text: string): string {
  if (/^[^@/]+:8?443$/.test(text))
    refuse(`write https://${text} for the HTTPS API, or ssh://${text} for SSH`);
  const url = URL.parse(text.includes('://') ? text : `ssh://${text}`);
  if (url?.password) refuse('an address cannot contain a password');
  if (url?.protocol === 'https:' && url.username === '') return url.origin;
  // ssh may pass the names to a shell, through ProxyCommand.
  const address = url?.href.replace(/\/$/, '') ?? '';
  if (/^ssh:\/\/(\w([\w.-]|%40)*@)?(\w[\w.-]*|\[[\da-f:]+\])(:\d+)?$/.test(address)) return address;
  return refuse(
    `${text} is not an address such as root@host, ssh://root@host:2222 or https://host:8443`,
  );
}

/** Finds the certificate in a PEM file, or in the output of `trellis info --json`. */
async function readCertificate(run: Run, file: string): Promise<string> {
  const { text } = await readFileText(run, file);
  const [, body = ''] = /-----BEGIN CERTIFICATE-----([^-]*)-----END/.exec(text) ?? [];
  try {
    return new X509Certificate(Buffer.from(body.replaceAll(/\\[rn]/g, ''), 'base64')).toString();
  } catch {
    return refuse(
      `${file} contains no certificate; on a host, save one with \`trellis info --json\``,
    );
  }
}

function list(run: Run): void {
  const rows = readContexts(run.terminal.env).map(
    ({ name, isDefault = false, env, operator = '', hosts }) => ({
      name,
      isDefault: isDefault && mayHaveDefault(),
      env,
      operator,
      addresses: hosts.map(({ url }) => url),
    }),
  );
  const empty = 'no contexts; add one with `trellis context add NAME root@HOST`';
  const view = listView<(typeof rows)[number]>(empty, (row) => ({
    NAME: row.name,
    DEFAULT: row.isDefault ? 'yes' : '',
    ENVIRONMENT: row.env,
    OPERATOR: row.operator,
    ADDRESSES: row.addresses.join(' '),
  }));
  printAnswer(run, rows, view);
}

function use(run: Run, name: string): void {
  if (name !== localContext && findContext(run.terminal.env, name) && !mayHaveDefault())
    throw new ClusterError('CONFLICT', {
      reason: "on a host, root's commands go to the local daemon by default",
      todo: `use --context ${name}, or set TRELLIS_CONTEXT=${name}`,
    });
  updateContexts(run.terminal.env, (all) =>
    all.map((one) => ({ ...one, isDefault: one.name === name })),
  );
  printAnswer(run, { name }, () => `the default context is now ${name}`);
}

function remove(run: Run, name: string): void {
  findContext(run.terminal.env, name);
  updateContexts(run.terminal.env, (all) => all.filter((one) => one.name !== name));
  printAnswer(run, { name }, () => `removed context ${name}; its cluster is unchanged`);
}

function refuse(reason: string): never {
  throw new ClusterError('USAGE', { reason, command: 'context add' });
}
