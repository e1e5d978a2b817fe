/** The user's contexts: named clusters, with the addresses of their hosts and the logins there. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { Terminal } from '../../commands/terminal.ts';
import { usageError } from '../../commands/lookup.ts';

export interface ContextHost {
  /** `ssh://[USER@]HOST[:PORT]` or `https://HOST[:PORT]`. */
  readonly url: string;
  /** A token is valid only on the host that issued it. Over SSH there is none. */
  readonly token?: string | undefined;
  /** When the last attempt to connect failed, by the wall clock. Omitted if it succeeded. */
  readonly failedAtMs?: number | undefined;
}

export interface Context {
  readonly name: string;
  readonly hosts: readonly ContextHost[];
  /** Keeps commands from reaching another cluster or environment that has taken over an address. */
  readonly clusterId: string;
  readonly env: string;
  readonly caPem?: string | undefined;
  readonly operator?: string | undefined;
  readonly isDefault?: boolean;
}

type Variables = Terminal['env'];

/** The reserved name for this machine's own daemon. */
export const localContext = 'local';

function fileOf(variables: Variables): string | null {
  const { XDG_CONFIG_HOME, APPDATA, HOME } = variables;
  const directory = XDG_CONFIG_HOME || APPDATA || (HOME && join(HOME, '.config'));
  return directory ? join(directory, 'trellis', 'contexts.json') : null;
}

export function readContexts(variables: Variables): readonly Context[] {
  const file = fileOf(variables);
  if (file === null || !existsSync(file)) return [];
  try {
    const { contexts } = JSON.parse(readFileSync(file, 'utf8').trim()) as { contexts: Context[] };
    if (contexts.some(({ name }) => !name)) throw new Error('a context has no name');
    if (contexts.every(({ hosts }) => hosts.every(({ url }) => URL.canParse(url)))) return contexts;
    throw new Error('an address is invalid');
  } catch (error) {
    const reason = `cannot read ${file}: ${reasonOf(error)}`;
    throw new ClusterError('CONFLICT', { reason, todo: 'correct or delete the file' }, error);
  }
}

export function updateContexts(
  variables: Variables,
  change: (all: readonly Context[]) => readonly Context[],
): void {
  const [file, contexts] = [fileOf(variables), change(readContexts(variables))];
  try {
    if (file === null) throw new Error('HOME is not set');
    const draft = `${file}.${process.pid}`;
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    writeFileSync(draft, `${JSON.stringify({ contexts }, null, 2)}\n`, { mode: 0o600 });
    renameSync(draft, file);
  } catch (error) {
    const reason = `cannot save the context: ${reasonOf(error)}`;
    throw new ClusterError(
      'CONFLICT',
      { reason, todo: 'set XDG_CONFIG_HOME to a writable directory' },
      error,
    );
  }
}

export function findContext(variables: Variables, name: string): Context {
  const found = readContexts(variables).find((one) => one.name === name);
  if (found !== undefined) return found;
  throw new ClusterError('NOT_FOUND', { kind: 'context', name, list: 'trellis context ls' });
}

/** On a host, root has no default context, because the installer and the units run commands for the local daemon. */
export function mayHaveDefault(): boolean {
  return process.getuid?.() !== 0 || !existsSync('/var/lib/trellis');
}

/** Returns the context that a command uses, or undefined for the local daemon. */
export function selectContext(
  variables: Variables,
  flags: { readonly context?: string | undefined; readonly socket?: string | null } = {},
): Context | undefined {
  if (flags.socket && flags.context !== undefined)
    throw usageError('--context and --socket cannot be combined', 'context');
  const name = flags.socket
    ? localContext
    : (flags.context ?? (variables['TRELLIS_CONTEXT'] || undefined));
  if (name !== undefined) return name === localContext ? undefined : findContext(variables, name);
  const isLocal =
    ['SOCKET', 'RUN', 'STATE'].some((one) => variables[`TRELLIS_${one}`]) || !mayHaveDefault();
  return isLocal ? undefined : readContexts(variables).find(({ isDefault }) => isDefault);
}
