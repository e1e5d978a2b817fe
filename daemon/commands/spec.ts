/** Types for the command table, which defines the CLI once for the parser, help, completion and tests. */
import type { ObjectKind } from '../../crdt/kinds/kinds.ts';
import type { ClusterError } from '../base/errors.ts';
import type { Params, TypedClient } from './client.ts';
import type { Terminal, View } from './terminal.ts';

/**
 * Where shell completion gets the candidates for an argument. Most values name a kind of object, such as 'host', whose
 * names are fetched from the daemon. The exceptions are:
 * - 'file': file names, completed by the shell
 * - 'object': an object kind, followed by a name of that kind
 * - 'help': a command name, or the word `file` followed by a field name
 * - 'field': a field of the desired-state file
 */
export type Completer =
  | ObjectKind
  | 'host'
  | 'env'
  | 'context'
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

/** The rules by which the API validates a parameter. For a list, all but the counts apply to each item. */
export interface Rules {
  /** The lower limit of a number, or of the length of a string. */
  readonly min?: number;
  /** The upper limit of a number, or of the length of a string. */
  readonly max?: number;
  readonly countMin?: number;
  readonly countMax?: number;
  /** The allowed values, which shell completion also offers. */
  readonly choices?: readonly string[];
  /** Whether the value must be an object name: at most 63 lowercase letters, digits and dashes. */
  readonly isName?: true;
  /** A pattern that the value must match, and the message if it does not. */
  readonly pattern?: readonly [RegExp, string?];
  readonly default?: unknown;
  /**
   * Marks a parameter that only the API accepts, or an argument that the command's `handler` consumes and does not
   * send.
   */
  readonly only?: 'api' | 'cli';
}

export interface Flag extends Rules {
  /** The flag's name in kebab-case, without the leading dashes. */
  readonly name: string;
  /** The flag's name in earlier releases. It is still accepted, but is not suggested or completed. */
  readonly alias?: string;
  readonly short?: string;
  /**
   * The type of the flag's value. `boolean` takes no value, `strings` is repeatable, and `pairs` is a repeatable `k=v`.
   * `variables` is like `pairs` but also accepts a bare name, whose value is null. `duration` accepts seconds or a
   * number with ms, s, m, h or d, and yields milliseconds.
   */
  readonly kind: 'boolean' | 'string' | 'integer' | 'duration' | 'strings' | 'pairs' | 'variables';
  /** Placeholder for the value in help text, such as 'HOST'. */
  readonly value?: string;
  readonly summary: string;
  readonly isRequired?: true;
  /** Whether an omitted boolean is undefined instead of false. */
  readonly isOptional?: true;
  /**
   * If the flag is repeated, the API parameter that receives the second and later values as a list. Without it,
   * repeating a single-value flag is an error.
   */
  readonly further?: string;
  /** Name of the API parameter. Defaults to `name` in camelCase. */
  readonly param?: string;
  /**
   * The name of a global flag that doubles as this flag when its value has the form `k=v`. For example, `--env
   * KEY=VALUE` sets a variable instead of selecting an environment.
   */
  readonly pairsOf?: string;
  /** Replaces the command's view when this flag is given. */
  readonly view?: View;
  readonly complete?: Completer;
}

export interface Positional extends Rules {
  /** The argument's name in help text, in uppercase. */
  readonly name: string;
  readonly param: string;
  /** The argument's type in the API. Defaults to a string. */
  readonly kind?: 'string' | 'integer';
  readonly isOptional?: boolean;
  /** Whether this argument collects all remaining positional arguments as a list. */
  readonly isMany?: boolean;
  /** Whether this argument takes the rest of the command line unparsed, including flags. Used for a command to run. */
  readonly isRest?: boolean;
  readonly complete?: Completer;
}

export interface Run {
  readonly command: Command;
  /** The full command table, which `trellis help` needs. */
  readonly commands: readonly Command[];
  readonly params: Params & { readonly env?: string };
  readonly options: GlobalOptions;
  readonly terminal: Terminal;
  readonly client: TypedClient;
}

export interface GlobalOptions {
  readonly isJson: boolean;
  readonly isConfirmed: boolean;
  readonly socket: string;
  /** The name of the context, if the daemon is on another machine. */
  readonly context?: string | undefined;
}

export interface Handler {
  /** Runs the command, and may return an exit code. The default is 0. Throws ClusterError on failure. */
  run(run: Run): Promise<number | void>;
}

export interface Command {
  readonly words: readonly string[];
  /** The command's name in earlier releases. It is still accepted, but is not listed, suggested or completed. */
  readonly alias?: readonly string[];
  /** Whether the command's second word may be omitted before a file name that has a dot or a slash. */
  readonly isImpliedByFile?: true;
  readonly section: Section;
  readonly summary: string;
  /** A longer description, shown by `trellis help COMMAND`. */
  readonly about?: string;
  readonly positionals?: readonly Positional[];
  readonly flags?: readonly Flag[];
  /** Complete example command lines. At least one is required. */
  readonly examples: readonly string[];
  /**
   * The API operation to call, as '<group>/<command>'. Omitted if the handler chooses the operation or does not contact
   * the daemon.
   */
  readonly call?: string;
  readonly isSocketOnly?: boolean | undefined;
  /** Parameters that the command always sends. */
  readonly fixed?: Params;
  /** Formats the response as text. If omitted, the response is printed as indented JSON. */
  readonly view?: View;
  /**
   * Whether to exit with code 1 even though the operation succeeded, as `status` does for differences and `doctor` for
   * failed checks.
   */
  readonly isFailure?: (data: never) => boolean;
  /** Returns the arguments of follow-up commands, which the CLI offers to run if it is interactive. */
  readonly offers?: (data: never) => readonly (readonly string[])[];
  /** Returns a message to show instead of the error's own, which may be worded for another command. */
  readonly describeError?: (error: ClusterError, params: Params) => string | undefined;
  readonly confirm?: (run: Run) => Promise<ToConfirm>;
  /**
   * A custom implementation that replaces `call` and `view`. It is loaded only when the command runs, to keep startup
   * fast. A plugin imports its own, and the core names one of `cli/handlers/`.
   */
  readonly handler?: CoreHandler | (() => Promise<Handler>);
}

export type CoreHandler =
  | 'apply'
  | 'completion'
  | 'context'
  | 'daemon'
  | 'deployments'
  | 'dev'
  | 'diff'
  | 'doctor'
  | 'down'
  | 'events'
  | 'exec'
  | 'export'
  | 'force'
  | 'help'
  | 'history'
  | 'image-push'
  | 'init'
  | 'invite'
  | 'job-run'
  | 'join'
  | 'live'
  | 'lock'
  | 'login'
  | 'map'
  | 'operator'
  | 'plan'
  | 'totp-enable';

export interface ToConfirm {
  /** Lines that describe the consequences of the command. If empty, no confirmation is needed. */
  readonly lines: readonly string[];
  /** ID of the plan that the lines describe, if there is one. */
  readonly plan?: string | undefined;
  /** Overrides for the user's parameters, so that the command does exactly what was confirmed. */
  readonly params?: Params;
}

export const sections = [
  'cluster',
  'hosts',
  'desired state',
  'services',
  'sites',
  'leases',
  'looking',
  'tools',
  'experimental',
] as const;
export type Section = (typeof sections)[number];

/** Flags that every command accepts, before or after the command name. */
export const globalFlags: readonly Flag[] = [
  { name: 'json', kind: 'boolean', summary: 'Print the result as a single JSON value' },
  { name: 'yes', short: 'y', kind: 'boolean', summary: 'Skip confirmation prompts' },
  {
    name: 'env',
    kind: 'string',
    value: 'ENV',
    complete: 'env',
    summary: "Environment to use (default: this host's environment)",
  },
  {
    name: 'confirm-env',
    kind: 'string',
    value: 'ENV',
    summary: 'With --yes, confirm an edit that the previous environment has not tested',
  },
  {
    name: 'context',
    kind: 'string',
    value: 'NAME',
    complete: 'context',
    summary: 'Cluster to connect to (default: TRELLIS_CONTEXT, or the default context)',
  },
  {
    name: 'socket',
    kind: 'string',
    value: 'PATH',
    summary: "Path of the daemon's unix socket (default: TRELLIS_SOCKET)",
    complete: 'file',
  },
  { name: 'help', short: 'h', kind: 'boolean', summary: 'Show help for the command' },
];
