/** Shapes of the command table: what `trellis` understands, said once for parser, help, completion and tests. */
import type { ObjectKind } from '../../crdt/kinds/kinds.ts';
import type { Client, Params } from './client.ts';
import type { Terminal } from './terminal.ts';

/** Names that a completion asks the daemon for; 'file' is left to the shell, 'object' is a kind and then a name of that kind, 'help' the words of a command, or `file` and a 'field' of it. */
export type Completer =
  | ObjectKind
  | 'host'
  | 'env'
  | 'project'
  | 'instance'
  | 'edit'
  | 'display'
  | 'invite'
  | 'cert'
  | 'config-file'
  | 'conflict'
  | 'image'
  | 'volume'
  | 'lease'
  | 'alert'
  | 'operator'
  | 'object'
  | 'help'
  | 'field'
  | 'file'
  | readonly string[];

export interface Flag {
  /** Without the dashes, kebab-case. */
  readonly name: string;
  /** The flag's name in earlier releases. It is still accepted, but is not suggested or completed. */
  readonly alias?: string;
  readonly short?: string;
  /**
   * `boolean` takes no value; `strings` may be given several times; `pairs` is several `k=v`; `duration` is seconds or
   * a number with ms, s, m, h or d, and gives milliseconds. `variables` is `pairs` too, and takes a name alone, whose value is null.
   */
  readonly kind: 'boolean' | 'string' | 'integer' | 'duration' | 'strings' | 'pairs' | 'variables';
  /** Placeholder in help, e.g. 'HOST'. */
  readonly value?: string;
  readonly summary: string;
  /** Parameter for a second value and all after it, as a list. Absent: there can be only one. */
  readonly further?: string;
  /** Name of the parameter; absent: the camelCase of `name`. */
  readonly param?: string;
  /** Global flag that is meant to be this one where its value is `k=v`. */
  readonly pairsOf?: string;
  /** Shows the answer instead of the command's view when the flag is given. */
  readonly view?: string;
  readonly complete?: Completer;
}

export interface Positional {
  /** Upper case, for help. */
  readonly name: string;
  readonly param: string;
  readonly isOptional?: boolean;
  /** Takes all that are left, as a list. */
  readonly isMany?: boolean;
  /** Takes everything that is left as it stands, flags included (a command to run). */
  readonly isRest?: boolean;
  readonly complete?: Completer;
}

/** A command that is being run, and all that it works with. */
export interface Run {
  readonly command: Command;
  /** The whole table, for `trellis help`. */
  readonly commands: readonly Command[];
  readonly params: Params;
  readonly options: GlobalOptions;
  readonly terminal: Terminal;
  readonly client: Client;
}

export interface GlobalOptions {
  readonly isJson: boolean;
  readonly isConfirmed: boolean;
  readonly socket: string;
}

export interface Handler {
  /** Returns the exit code; throws ClusterError. */
  run(run: Run): Promise<number>;
}

export interface Command {
  readonly words: readonly string[];
  /** The command's name in earlier releases. It is still accepted, but is not listed, suggested or completed. */
  readonly alias?: readonly string[];
  readonly section: Section;
  readonly summary: string;
  /** More than the summary, for `trellis help CMD`. */
  readonly about?: string;
  readonly positionals?: readonly Positional[];
  readonly flags?: readonly Flag[];
  /** Whole command lines. At least one. */
  readonly examples: readonly string[];
  /** '<group>/<command>' of the operation behind it. Absent: the handler decides, or no daemon is asked. */
  readonly call?: string;
  /** Parameters that it always sends. */
  readonly fixed?: Params;
  /** Name of the function in views.ts that shows the answer to people; absent: as indented JSON. */
  readonly view?: string;
  /** Exit code 1 although the operation succeeded: `status` with differences, `doctor` with failures. */
  readonly isFailure?: (data: unknown) => boolean;
  readonly confirm?: (run: Run) => Promise<ToConfirm>;
  /** Instead of call and view. Loaded only when the command runs: start-up time is a budget. */
  readonly handler?: () => Promise<Handler>;
}

export interface ToConfirm {
  /** Lines that say what would be lost; empty: nothing to confirm. */
  readonly lines: readonly string[];
  /** Id of the plan that they tell of. Absent: they tell of none. */
  readonly plan?: string | undefined;
  /** Replace the given parameters, so that the command does exactly what the lines say. */
  readonly params?: Params;
}

export type Section =
  | 'cluster'
  | 'hosts'
  | 'desired state'
  | 'services'
  | 'sites'
  | 'leases'
  | 'looking'
  | 'tools';
export const sections: readonly Section[] = [
  'cluster',
  'hosts',
  'desired state',
  'services',
  'sites',
  'leases',
  'looking',
  'tools',
];

/** Understood by every command, before or after its name. */
export const globalFlags: readonly Flag[] = [
  { name: 'json', kind: 'boolean', summary: 'print exactly one JSON value' },
  { name: 'yes', short: 'y', kind: 'boolean', summary: 'do not ask before something is lost' },
  { name: 'env', kind: 'string', value: 'ENV', summary: 'environment; default: that of this host' },
  {
    name: 'socket',
    kind: 'string',
    value: 'PATH',
    summary: 'socket of the daemon to ask; default: TRELLIS_SOCKET',
    complete: 'file',
  },
  { name: 'help', short: 'h', kind: 'boolean', summary: 'show help and do nothing' },
];
