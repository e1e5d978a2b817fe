/**
 * Defines commands. One definition gives a command its argument parsing, help, completion, API parameters, permissions
 * and OpenAPI description; `handle` in `operations/handle.ts` adds the implementation. The CLI loads every definition
 * when it starts, so definitions must not import anything heavy.
 */
import type { CallRules } from './access.ts';
import type { Command, Flag, Positional, Section } from './spec.ts';
import type { View } from './terminal.ts';

/** Carries a type that `npm run generate` turns into a JSON Schema. */
export interface Typed<Type> {
  readonly type?: Type;
}

export function typed<Type>(): Typed<Type> {
  return {};
}

/** A command that the daemon does not implement, or that calls another command's operation. */
type ClientCommand = Omit<Command, 'words' | 'section'>;

export interface CommandSpec<
  Answer = unknown,
  Flags = readonly Flag[],
  Positionals = readonly Positional[],
>
  extends
    Omit<ClientCommand, 'flags' | 'positionals' | 'examples' | 'view' | 'isFailure'>,
    CallRules {
  /**
   * Whether the caller can choose something that a host reads, writes or runs as root. If so, the implementation says
   * for which parameters; see `Operation.privilege`.
   */
  readonly privilege: 'none' | 'depends';
  readonly flags?: Flags;
  readonly positionals?: Positionals;
  /** Complete example command lines. A command without them exists only in the API. */
  readonly examples?: readonly string[];
  /**
   * The parameters whose text cannot contain a password, and so appears in the audit log. Numbers, names and
   * choices need no entry.
   */
  readonly audited?: readonly string[];
  /** Set if the operation does not accept the `env` parameter. */
  readonly withoutEnv?: true;
  readonly answer: Typed<Answer>;
  /** The messages that the operation streams before its response, or `typed<null>()` if it only receives a stream. */
  readonly messages?: Typed<unknown>;
  /** The messages that a streaming operation accepts while it runs; see `operations/wire.ts`. */
  readonly input?: Typed<unknown>;
  readonly view?: View<NoInfer<Answer>>;
  readonly isFailure?: (data: NoInfer<Answer>) => boolean;
}

export function command<
  Answer,
  const Flags extends readonly Flag[] = [],
  const Positionals extends readonly Positional[] = [],
  const Name extends string = never,
>(
  spec: CommandSpec<Answer, Flags, Positionals> & { readonly call?: Name },
): CommandSpec<Answer, Flags, Positionals> & { readonly callType?: Typed<NoInfer<Name>> } {
  return spec;
}

export interface Placement {
  readonly words: readonly string[];
  readonly section: Section;
  readonly call: string;
}

/** Any entry of a `section`. */
export type Definition = Omit<ClientCommand, 'examples'> & Partial<Pick<Command, 'examples'>>;

/** Returns the default operation of a command: 'host/ls' for 'host ls', and 'cluster/status' for 'status'. */
export function operationName(words: string): string {
  return words.includes(' ') ? words.replace(' ', '/') : `cluster/${words}`;
}

/** Names commands by their keys, and lists them in a section of the help. */
export function section<Definitions extends Readonly<Record<string, Definition>>>(
  name: Section,
  definitions: Definitions,
): { readonly [Key in keyof Definitions]: Definitions[Key] & Placement } {
  const placed = Object.entries(definitions).map(([key, definition]) => {
    const call = 'access' in definition && { call: operationName(key) };
    return [key, { words: key.split(' '), section: name, ...call, ...definition }];
  });
  return Object.fromEntries(placed) as ReturnType<typeof section<Definitions>>;
}

/** Returns the commands as the CLI sees them, without the operations and parameters that only the API has. */
export function cliCommands(
  ...sections: readonly Readonly<Record<string, Definition & Placement>>[]
): readonly Command[] {
  const forCli = <One extends Flag | Positional>(all: readonly One[] = []): One[] =>
    all
      .filter(({ only }) => only !== 'api')
      .map((one) => (one.choices === undefined ? one : { complete: one.choices, ...one }));
  return sections
    .flatMap((commands) => Object.values(commands))
    .flatMap(({ examples, flags, positionals, ...rest }) =>
      examples === undefined
        ? []
        : { ...rest, examples, flags: forCli(flags), positionals: forCli(positionals) },
    );
}

type NameOf<Words, Spec> = Spec extends { answer: unknown; callType?: Typed<infer Name> }
  ? [Name] extends [never]
    ? Words extends `${infer Group} ${infer Rest}`
      ? `${Group}/${Rest}`
      : `cluster/${Words & string}`
    : Name & string
  : never;

export type AnswerOf<Spec> = Spec extends { readonly answer: Typed<infer Answer> } ? Answer : never;

/** The answers of the operations in a list of sections, by the names of the operations. */
export type AnswersOf<Sections, Found = unknown> = Sections extends readonly [
  infer First,
  ...infer Others,
]
  ? AnswersOf<
      Others,
      Found & { [Words in keyof First as NameOf<Words, First[Words]>]: AnswerOf<First[Words]> }
    >
  : Found;
