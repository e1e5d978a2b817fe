/** Runs `git` against a repository, with limits and without root's own keys or settings. */
import { mkdir, readFile, writeFile, mkdtempDisposable } from 'node:fs/promises';
import { join } from 'node:path';
import { refuse } from '../../daemon/errors.ts';
import type { GitSource } from './schema.ts';
import { bytesIn } from '../shared/disk-usage.ts';
import { requireProgram } from '../shared/installation.ts';
import { mustRunTool, runTool, type ToolResult } from '../shared/tools.ts';

export const repositoryLimits = { bytesMax: 256 << 20, filesMax: 100_000 };
const [listMsMax, fetchMsMax] = [30_000, 300_000];

/** The commit itself is at fault, so another attempt would fail too. */
export class BadCommit extends Error {}

export function isSshUrl(url: string): boolean {
  return /^(ssh:\/\/(\w[\w.-]*@)?\w[\w.-]*(:\d+)?\/|\w[\w.-]*@\w[\w.-]*:\/?)[\w~][\w.~/+%@-]*$/.test(
    url,
  );
}

function printable(text: string, lengthMax: number): string {
  return text
    .replaceAll(/\p{Cc}/gu, ' ')
    .slice(0, lengthMax)
    .toWellFormed()
    .trim();
}

/** Lends a private directory in memory for keys. */
async function withHome<T>(runDir: string, use: (home: string) => Promise<T>): Promise<T> {
  await mkdir(runDir, { recursive: true, mode: 0o700 });
  await using home = await mkdtempDisposable(join(runDir, 'home-'));
  return await use(home.path);
}

export async function newDeployKey(
  runDir: string,
  comment: string,
): Promise<[secret: string, shown: string]> {
  await requireProgram({ program: 'ssh', purpose: 'deploy from Git' });
  return await withHome(runDir, async (home) => {
    const file = join(home, 'key');
    await mustRunTool('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-C', comment, '-f', file]);
    return [await readFile(file, 'utf8'), (await readFile(`${file}.pub`, 'utf8')).trim()];
  });
}

export interface RemoteOptions {
  readonly source: Pick<GitSource, 'url' | 'branch' | 'hostKey'>;
  /** A private key, or 'USER:PASSWORD'. */
  readonly credentials: string | null;
  readonly runDir: string;
  readonly signal: AbortSignal;
}

export class Remote {
  /** The key of an SSH server that had none in `source`, after the first contact. */
  learnedHostKey = '';
  /** The subject line and the author's name of the commit that `checkOut` returned. */
  lastCommit = { message: '', author: '' };
  readonly #options: RemoteOptions;

  constructor(options: RemoteOptions) {
    this.#options = options;
  }

  async head(): Promise<string> {
    const { url, branch } = this.#options.source;
    const ref = `refs/heads/${branch}`;
    const listing = await this.#run(['git', 'ls-remote', '--heads', '--', url, ref], listMsMax);
    const lines = this.#output(listing).split('\n');
    const [commit = ''] =
      lines.map((line) => line.split('\t')).find(([, name]) => name === ref) ?? [];
    if (/^[0-9a-f]{40,64}$/.test(commit)) return commit;
    refuse(
      `${url} has no branch ${branch}`,
      'push it, or choose another with `trellis git add --branch`',
    );
  }

  /** Writes the files of the branch to DIRECTORY/tree, and returns their commit, which can be newer than `head`. */
  async checkOut(
    directory: string,
    head: string,
    { bytesMax, filesMax } = repositoryLimits,
  ): Promise<string> {
    const { url, branch } = this.#options.source;
    const [repository, tree] = [join(directory, 'git'), join(directory, 'tree')];
    // The download is one file, so the limit on the size of files ends it.
    const script = `umask 022 && ulimit -c 0 && ulimit -f ${bytesMax / 512} && exec "$@"`;
    const limited = ['sh', '-c', script, 'sh'];
    const git = (...args: string[]): Promise<ToolResult> =>
      this.#run([...limited, 'git', `--git-dir=${repository}`, ...args], fetchMsMax);
    const tooLarge = new BadCommit(
      `the repository exceeds the limit of ${bytesMax >> 20} MiB or ${filesMax} files per commit`,
    );
    this.#output(await this.#run([...limited, 'mkdir', '-p', tree], listMsMax));
    const format = head.length > 40 ? ['--object-format=sha256'] : [];
    this.#output(await git('init', '--bare', '--template=', ...format));
    const flags = ['--quiet', '--keep', '--depth=1', '--no-tags'];
    const fetched = await git('fetch', ...flags, '--', url, `refs/heads/${branch}`);
    if (
      fetched.code !== 0 &&
      (/over limit/.test(fetched.stderr) || (await bytesIn(repository)) >= bytesMax)
    )
      throw tooLarge;
    this.#output(fetched);
    const listing = await git('ls-tree', '-r', '-t', '--long', 'FETCH_HEAD');
    this.#options.signal.throwIfAborted();
    if (listing.code === null) throw tooLarge;
    const entries = this.#output(listing)
      .split('\n')
      .map((line) => line.split(/\s+/));
    const bytes = entries.reduce((sum, one) => sum + (Number(one[3]) || 0), 0);
    if (entries.length > filesMax || bytes > bytesMax) throw tooLarge;
    const submodule = entries.find(([, type]) => type === 'commit');
    const todo = 'which is not supported; deploy this repository from a CI job';
    if (submodule !== undefined) throw new BadCommit(`${submodule[4]} is a submodule, ${todo}`);
    const written = await git(`--work-tree=${tree}`, 'read-tree', '--reset', '-u', 'FETCH_HEAD');
    if (/filter lfs failed/.test(written.stderr))
      throw new BadCommit(`the repository uses Git LFS, ${todo}`);
    this.#output(written);
    const fields = '--format=%H%n%<(999,trunc)%an%n%<(999,trunc)%s';
    const described = this.#output(await git('log', '-1', fields, 'FETCH_HEAD'));
    const [commit = '', author = '', message = ''] = described.split('\n');
    this.lastCommit = { message: printable(message, 200), author: printable(author, 100) };
    return commit;
  }

  async #run([program = '', ...args]: readonly string[], timeoutMs: number): Promise<ToolResult> {
    const { source, credentials, runDir, signal } = this.#options;
    const isSsh = isSshUrl(source.url);
    for (const one of isSsh ? ['git', 'ssh'] : ['git'])
      await requireProgram({ program: one, purpose: 'deploy from Git' });
    return await withHome(runDir, async (home) => {
      const header = `Authorization: Basic ${Buffer.from(credentials?.trim() ?? '').toString('base64')}`;
      const config = [
        // Without a failing filter, the pointer files of Git LFS would be deployed in place of their contents.
        '[filter "lfs"]\nsmudge = false\nprocess =\nrequired = true',
        '[credential]\nhelper =\n[gc]\nauto = 0',
        // After a redirect, git would send the header to the other server.
        isSsh || credentials === null
          ? ''
          : `[http]\nfollowRedirects = false\nextraHeader = ${header}`,
      ];
      const files = {
        '.gitconfig': config.join('\n'),
        ...(isSsh && { key: credentials ?? '', hosts: source.hostKey }),
      };
      for (const [name, text] of Object.entries(files))
        await writeFile(join(home, name), `${text}\n`, { mode: 0o600 });
      const result = await runTool(program, args, {
        env: variablesFor(home, source.hostKey, args[0] === 'ls-remote'),
        timeoutMs,
        signal,
        charsMax: 32 << 20,
      });
      if (isSsh && source.hostKey === '')
        this.learnedHostKey = (await readFile(join(home, 'hosts'), 'utf8')).trim();
      return result;
    });
  }

  #output({ code, stdout, stderr }: ToolResult): string {
    if (code === 0) return stdout;
    const { source, credentials } = this.#options;
    const [, reason, todo] = causes.find(([pattern]) => pattern.test(stderr)) ?? [];
    if (reason !== undefined) refuse(`${source.url} ${reason}`, todo!);
    const [first = `exit code ${code}`] = stderr.split(/[\r\n]+/).filter((line) => /\w/.test(line));
    const password = credentials?.trim().replace(/^.*?:/, '');
    const shown = (password ? first.replaceAll(password, '***') : first).replace(
      /^fatal: (unable to access '.*?': )?/,
      '',
    );
    refuse(`cannot read ${source.url}: ${shown.slice(0, 200)}`, 'check the URL and the server');
  }
}

const causes: readonly (readonly [output: RegExp, reason: string, todo: string])[] = [
  [
    /Host key verification failed/,
    'has another host key than when it was added',
    'if you expect that, run `trellis git add` again with --new-host-key',
  ],
  [
    /Permission denied \(/,
    'does not accept the SSH key',
    'add it to the repository as a deploy key, or run `trellis git add` with another --credentials-file',
  ],
  [
    /could not read (Username|Password)|Authentication failed|error: 40[13]/,
    'needs credentials, or they are wrong or have expired',
    'run `trellis git add` with a --credentials-file that has USER:TOKEN',
  ],
  [
    /error: 30\d/,
    'redirects to another address',
    'use the exact clone URL, which usually ends in .git',
  ],
];

function variablesFor(
  home: string,
  hostKey: string,
  isPoll: boolean,
): Readonly<Record<string, string>> {
  const ssh = [
    'exec ssh -F /dev/null -i "$HOME/key"',
    'UserKnownHostsFile="$HOME/hosts"',
    'GlobalKnownHostsFile=/dev/null',
    `StrictHostKeyChecking=${hostKey === '' ? 'accept-new' : 'yes'}`,
    'CheckHostIP=no -o UpdateHostKeys=no -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=10 -o LogLevel=ERROR',
    // The post-quantum default of OpenSSH 9 costs ten times the rest of a poll, which reveals only branches and hashes.
    ...(isPoll ? ['KexAlgorithms=^ecdh-sha2-nistp256,curve25519-sha256'] : []),
  ];
  return {
    HOME: home,
    XDG_CONFIG_HOME: home,
    LC_ALL: 'C',
    GIT_DIR: home,
    GIT_ALLOW_PROTOCOL: 'ssh:https:http',
    GIT_ALLOC_LIMIT: '512m',
    GIT_TERMINAL_PROMPT: '0',
    GIT_SSH_VARIANT: 'ssh',
    GIT_SSH_COMMAND: ssh.join(' -o '),
  };
}
