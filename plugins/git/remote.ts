/** Runs `git` against a repository, with limits and without root's own keys or settings. */
import { mkdir, readFile, realpath, rm, writeFile, mkdtempDisposable } from 'node:fs/promises';
import { join } from 'node:path';
import { refuse, ClusterError } from '../../daemon/base/errors.ts';
import type { GitSource } from './schema.ts';
import { outsideTree, submoduleMode, submodulesOf, type TreeEntry } from './submodules.ts';
import { bytesIn } from '../../daemon/system/disk-usage.ts';
import { requireProgram } from '../shared/installation.ts';
import { mustRunTool, runTool, type ToolResult } from '../../daemon/system/tools.ts';
import type { Timers } from '../timers.ts';

export const repositoryLimits = { bytesMax: 256 << 20, filesMax: 100_000 };
const [listMsMax, fetchMsMax] = [30_000, 300_000];
const submodulesMax = 100;
/** The states of the attribute `filter` in which a file is stored as it is used. nbstripout only removes output. */
const harmlessFilters = ['unspecified', 'unset', 'set', '', 'nbstripout'];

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
  readonly timers: Pick<Timers, 'timeout'>;
  readonly signal: AbortSignal;
}

/** What a commit and its submodules share. */
interface Checkout {
  readonly directory: string;
  readonly tree: string;
  readonly limits: typeof repositoryLimits;
  /** Also ends at the time limit. */
  readonly signal: AbortSignal;
  readonly used: { bytes: number; files: number; submodules: number };
}

interface Repository {
  readonly url: string;
  /** The path of a submodule in the checkout, or '' for the project's own repository. */
  readonly path: string;
  /** For the project's own repository, the head at the last poll. */
  readonly commit: string;
}

interface RunOptions {
  readonly input?: string;
  readonly signal?: AbortSignal;
  readonly isSubmodule?: boolean;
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

  /** Returns the commit of every branch, by name. */
  async heads(): Promise<ReadonlyMap<string, string>> {
    const args = ['git', 'ls-remote', '--heads', '--', this.#options.source.url];
    const lines = this.#output(await this.#run(args, listMsMax)).matchAll(
      /^([0-9a-f]{40,64})\trefs\/heads\/(\S+)$/gm,
    );
    return new Map(lines.map(([, commit = '', branch = '']) => [branch, commit]));
  }

  /** Writes the files of the branch and its submodules to DIRECTORY/tree, and returns their commit, which can be newer than `head`. */
  async checkOut(directory: string, head: string, limits = repositoryLimits): Promise<string> {
    const { url } = this.#options.source;
    const deadline = this.#options.timers.timeout(fetchMsMax);
    const signal = AbortSignal.any([this.#options.signal, deadline]);
    const tree = join(directory, 'tree');
    const checkout = {
      directory,
      tree,
      limits,
      signal,
      used: { bytes: 0, files: 0, submodules: 0 },
    };
    this.#output(
      await this.#run(['sh', '-c', 'umask 022 && mkdir -p "$1"', 'sh', tree], listMsMax),
    );
    const own = { url, path: '', commit: head };
    try {
      await this.#write(checkout, own);
      const fields = '--format=%H%n%<(999,trunc)%an%n%<(999,trunc)%s';
      const described = await this.#git(checkout, own, ['log', '-1', fields, 'FETCH_HEAD']);
      const [commit = '', author = '', message = ''] = this.#output(described).split('\n');
      this.lastCommit = { message: printable(message, 200), author: printable(author, 100) };
      return commit;
    } catch (error) {
      if (!deadline.aborted || this.#options.signal.aborted) throw error;
      refuse(
        `fetching ${url} and its submodules exceeds the limit of ${fetchMsMax / 60_000} minutes`,
        'check the server and the network',
      );
    }
  }

  /** Writes the files of one repository, and then those of its submodules. */
  async #write(checkout: Checkout, repository: Repository): Promise<void> {
    const { tree, used } = checkout;
    const git = async (args: readonly string[], input?: string): Promise<string> =>
      this.#output(await this.#git(checkout, repository, args, input), repository);
    const { revision, entries } = await this.#fetch(checkout, repository);
    const inTree = (path: string): string => [repository.path, path].filter(Boolean).join('/');
    const badSubmodule = (path: string, problem: string): BadCommit =>
      new BadCommit(
        `the submodule ${printable(inTree(path), 200)} ${printable(problem, 600)}; correct it, or deploy this repository from a CI job`,
      );
    const hasSubmodules = entries.some(({ mode }) => mode === submoduleMode);
    let config = '';
    if (hasSubmodules && entries.some(({ path }) => path === '.gitmodules')) {
      const args = ['config', '--no-includes', '-z', '--list', `--blob=${revision}:.gitmodules`];
      const listed = await this.#git(checkout, repository, args);
      if (listed.code !== 0 || listed.stdout.length > 100_000)
        throw new BadCommit(
          `${printable(inTree('.gitmodules'), 200)} is not valid or exceeds 100 kB; correct it`,
        );
      config = listed.stdout;
    }
    const submodules = submodulesOf(repository.url, config, entries).map((one) => {
      if ('problem' in one) throw badSubmodule(one.path, one.problem);
      return one;
    });
    if ((used.submodules += submodules.length) > submodulesMax)
      throw new BadCommit(`the repository exceeds the limit of ${submodulesMax} submodules`);
    const workTree = `--work-tree=${join(tree, repository.path)}`;
    await git([workTree, 'read-tree', revision]);
    const files = await git([workTree, 'ls-files']);
    const filters = await git([workTree, 'check-attr', '--cached', '--stdin', 'filter'], files);
    // Without its filter, a file would be deployed still encrypted, or as a pointer to its contents.
    for (const [, path = '', filter = ''] of filters.matchAll(/^([^\n]*): filter: ([^\n]*)$/gm))
      if (!harmlessFilters.includes(filter))
        throw new BadCommit(
          `the repository uses ${filter === 'lfs' ? 'Git LFS' : `the Git filter ${printable(filter, 100)}`} for ${printable(inTree(path), 200)}, which is not supported; deploy this repository from a CI job`,
        );
    await git([workTree, 'read-tree', '--reset', '-u', revision]);
    if (repository.path !== '') await rm(gitDirOf(checkout, repository), { recursive: true });
    for (const one of submodules) {
      const path = inTree(one.path);
      // A malformed commit can have a submodule within another, which may have put a link there.
      const real = await realpath(join(tree, path)).catch(() => null);
      if (real !== join(await realpath(tree), path)) throw badSubmodule(one.path, outsideTree);
      await this.#write(checkout, { ...one, path });
    }
  }

  /** Downloads a commit, and counts its files toward the limits. */
  async #fetch(
    checkout: Checkout,
    repository: Repository,
  ): Promise<{ revision: string; entries: readonly TreeEntry[] }> {
    const [{ limits, used }, { url, path, commit }] = [checkout, repository];
    const git = (...args: string[]): Promise<ToolResult> => this.#git(checkout, repository, args);
    const tooLarge = new BadCommit(
      `the repository exceeds the limit of ${limits.bytesMax >> 20} MiB or ${limits.filesMax} files per commit${path === '' ? '' : ', including its submodules'}`,
    );
    const format = `--object-format=${commit.length > 40 ? 'sha256' : 'sha1'}`;
    this.#output(await git('init', '--bare', '--template=', format));
    const fetch = ['fetch', '--quiet', '--keep', '--no-tags', '--no-recurse-submodules'];
    const wanted = path === '' ? `refs/heads/${this.#options.source.branch}` : commit;
    let fetched = await git(...fetch, '--depth=1', '--', url, wanted);
    // With Git's first protocol, which is usual over OpenSSH, a server sends only branches and tags.
    if (fetched.code !== 0 && /unadvertised object/.test(fetched.stderr))
      fetched = await git(
        ...fetch,
        '--',
        url,
        'refs/heads/*:refs/all/heads/*',
        'refs/tags/*:refs/all/tags/*',
      );
    if (
      fetched.code !== 0 &&
      (/over limit/.test(fetched.stderr) ||
        (await bytesIn(gitDirOf(checkout, repository))) >= limits.bytesMax)
    )
      throw tooLarge;
    this.#output(fetched, repository);
    const revision = path === '' ? 'FETCH_HEAD' : commit;
    const listing = await git('ls-tree', '-r', '-t', '-z', '--long', revision);
    if (listing.code === null) throw tooLarge;
    const lines = this.#output(listing, repository).matchAll(/(\d+) \w+ (\w+) +(\S+)\t([^\0]*)\0/g);
    const entries = Array.from(lines, ([, mode = '', id = '', size, name = '']) => ({
      mode,
      id,
      bytes: Number(size) || 0,
      path: name,
    }));
    used.files += entries.length;
    used.bytes += entries.reduce((sum, { bytes }) => sum + bytes, 0);
    if (used.files > limits.filesMax || used.bytes > limits.bytesMax) throw tooLarge;
    return { revision, entries };
  }

  async #git(
    checkout: Checkout,
    repository: Repository,
    args: readonly string[],
    input = '',
  ): Promise<ToolResult> {
    const { limits, signal } = checkout;
    // The download is one file, so the limit on the size of files ends it.
    const script = `umask 022 && ulimit -c 0 && ulimit -f ${limits.bytesMax / 512} && exec "$@"`;
    const words = ['sh', '-c', script, 'sh', 'git', `--git-dir=${gitDirOf(checkout, repository)}`];
    const options = { input, signal, isSubmodule: repository.path !== '' };
    const result = await this.#run([...words, ...args], fetchMsMax, options);
    signal.throwIfAborted();
    return result;
  }

  async #run(
    [program = '', ...args]: readonly string[],
    timeoutMs: number,
    { isSubmodule = false, ...launch }: RunOptions = {},
  ): Promise<ToolResult> {
    const { source, credentials, runDir, signal } = this.#options;
    const hostKey = source.hostKey || this.learnedHostKey;
    const isSsh = isSshUrl(source.url);
    for (const one of isSsh ? ['git', 'ssh'] : ['git'])
      await requireProgram({ program: one, purpose: 'deploy from Git' });
    return await withHome(runDir, async (home) => {
      const header = `Authorization: Basic ${Buffer.from(credentials?.trim() ?? '').toString('base64')}`;
      const config = [
        '[credential]\nhelper =\n[gc]\nauto = 0',
        // After a redirect, git would send the header to the other server.
        isSubmodule || credentials !== null ? '[http]\nfollowRedirects = false' : '',
        isSsh || credentials === null ? '' : `extraHeader = ${header}`,
      ];
      const files = {
        '.gitconfig': config.join('\n'),
        ...(isSsh && { key: credentials ?? '', hosts: hostKey }),
      };
      for (const [name, text] of Object.entries(files))
        await writeFile(join(home, name), `${text}\n`, { mode: 0o600 });
      const prefersFastKex = isSsh && args[0] === 'ls-remote' && (await hasPostQuantumKex());
      const result = await runTool(program, args, {
        env: variablesFor(home, hostKey, prefersFastKex),
        timeoutMs,
        signal,
        charsMax: 32 << 20,
        ...launch,
      });
      if (isSsh && hostKey === '')
        this.learnedHostKey = (await readFile(join(home, 'hosts'), 'utf8')).trim();
      return result;
    });
  }

  #output({ code, stdout, stderr }: ToolResult, repository?: Repository): string {
    if (code === 0) return stdout;
    const { source, credentials } = this.#options;
    const name = repository?.path
      ? `${repository.url} (submodule ${printable(repository.path, 200)})`
      : source.url;
    if (repository?.path && /not our ref|not a tree object/.test(stderr))
      refuse(`${name} has no commit ${repository.commit}`, 'push that commit');
    const [cause, reason, todo] = causes.find(([pattern]) => pattern.test(stderr)) ?? [];
    if (reason !== undefined) {
      const details = cause === keyRefused && { isKeyRefused: true };
      throw new ClusterError('CONFLICT', { reason: `${name} ${reason}`, todo: todo!, ...details });
    }
    const [first = `exit code ${code}`] = stderr.split(/[\r\n]+/).filter((line) => /\w/.test(line));
    const password = credentials?.trim().replace(/^.*?:/, '');
    const shown = (password ? first.replaceAll(password, '***') : first).replace(
      /^fatal: (unable to access '.*?': )?/,
      '',
    );
    refuse(`cannot read ${name}: ${shown.slice(0, 200)}`, 'check the URL and the server');
  }
}

/** Submodules are fetched one after another, so they share a directory. */
function gitDirOf({ directory }: Checkout, { path }: Repository): string {
  return join(directory, path === '' ? 'git' : 'submodule');
}

/** These algorithms came with OpenSSH 8.5. Before 8.1, it rejects the `^` that reorders algorithms. */
async function hasPostQuantumKex(): Promise<boolean> {
  return /^(sntrup761|mlkem)/m.test((await runTool('ssh', ['-Q', 'kex'])).stdout);
}

const keyRefused = /Permission denied \(/;

const causes: readonly (readonly [output: RegExp, reason: string, todo: string])[] = [
  [
    /Host key verification failed/,
    'has another host key than when it was added',
    'if you expect that, run `trellis git add` again with --new-host-key',
  ],
  [
    keyRefused,
    'does not accept the SSH key',
    'add it to the repository as a deploy key, or run `trellis git add` with another --credentials-file',
  ],
  [
    /could not read (Username|Password)|Authentication failed|error: 40[13]/,
    'needs credentials, or they are wrong or have expired',
    'give USER:TOKEN with --credentials-file',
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
  prefersFastKex: boolean,
): Readonly<Record<string, string>> {
  const ssh = [
    'exec ssh -F /dev/null -i "$HOME/key"',
    'UserKnownHostsFile="$HOME/hosts"',
    'GlobalKnownHostsFile=/dev/null',
    `StrictHostKeyChecking=${hostKey === '' ? 'accept-new' : 'yes'}`,
    'CheckHostIP=no -o UpdateHostKeys=no -o IdentitiesOnly=yes -o BatchMode=yes -o ConnectTimeout=10 -o LogLevel=ERROR',
    // The post-quantum default of OpenSSH 9 costs ten times the rest of a poll, which reveals only branches and hashes.
    ...(prefersFastKex ? ['KexAlgorithms=^ecdh-sha2-nistp256,curve25519-sha256'] : []),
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
