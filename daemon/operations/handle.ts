/** Turns a command's definition and its implementation into an operation, deriving the parameter schema and types. */
import { z, type ZodType } from 'zod';
import { nameSchema } from '../../crdt/records.ts';
import type { AnswerOf, CommandSpec, Placement } from '../commands/command.ts';
import type { Flag, Positional } from '../commands/spec.ts';
import type { Operation, OperationContext } from './operation.ts';
import { camelCase } from '../commands/lookup.ts';

type Shape = Readonly<Record<string, ZodType>>;

type CamelCase<Name> = Name extends `${infer Head}-${infer Tail}`
  ? `${Head}${Capitalize<CamelCase<Tail>>}`
  : Name;
type NameOf<Arg> = Arg extends { only: 'cli' }
  ? never
  : Arg extends { param: infer Param extends string }
    ? Param
    : Arg extends { name: infer Name }
      ? CamelCase<Name> & string
      : never;
/** An omitted list of flags or positionals is inferred with any string as a name. */
type Literal<Name> = string extends Name ? never : Name;
type ItemOf<Arg> = Arg extends { choices: readonly (infer Choice)[] } ? Choice : string;
type ValueOf<Arg> = Arg extends { kind: 'strings' } | { isMany: true } | { isRest: true }
  ? ItemOf<Arg>[]
  : Arg extends { kind: 'integer' | 'duration' }
    ? number
    : Arg extends { kind: 'boolean' }
      ? boolean
      : Arg extends { kind: 'pairs' | 'variables' }
        ? Record<string, string>
        : ItemOf<Arg>;
/** `undefined` if the argument can be missing. Only flags have a summary. */
type Missing<Arg> = Arg extends { default: NonNullable<unknown> } | { isRequired: true }
  ? never
  : Arg extends { isOptional: true }
    ? undefined
    : Arg extends { kind: 'boolean' }
      ? never
      : Arg extends { summary: string }
        ? undefined
        : never;

/** The validated parameters of a command, as in `ParamsOf<(typeof hostCommands)['host set']>`. */
export type ParamsOf<Spec, More extends Shape = Record<never, never>> = Spec extends {
  readonly flags?: readonly (infer OneFlag)[];
  readonly positionals?: readonly (infer OnePositional)[];
}
  ? {
      readonly [Arg in OneFlag | OnePositional as Exclude<Literal<NameOf<Arg>>, keyof More>]:
        | ValueOf<Arg>
        | Missing<Arg>;
    } & { readonly [Name in keyof More]: z.output<More[Name]> } & {
      readonly env?: string | undefined;
    }
  : never;

type Run<Spec, More extends Shape> = (
  context: OperationContext,
  params: ParamsOf<Spec, More>,
) => AnswerOf<Spec> | Promise<AnswerOf<Spec>>;

interface Implementation<Spec, More extends Shape> {
  /** Schemas for parameters that the rules of a flag cannot express. They replace the derived ones. */
  readonly params?: More;
  /** Required if the command's privilege is 'depends'. Returns the action that needs an admin, or null. */
  readonly privilege?: (params: ParamsOf<Spec, NoInfer<More>>) => string | null;
  readonly run: Run<Spec, NoInfer<More>>;
}

type AnySpec = Omit<CommandSpec, 'view' | 'isFailure'> & Placement;

export function handle<Spec extends AnySpec, More extends Shape = Record<never, never>>(
  spec: Spec,
  implementation: Run<NoInfer<Spec>, Record<never, never>> | Implementation<NoInfer<Spec>, More>,
): Operation {
  const { params, privilege, run } = (
    typeof implementation === 'function' ? { run: implementation } : implementation
  ) as Implementation<Spec, More>;
  if ((spec.privilege === 'none') !== (privilege === undefined))
    throw new Error(
      `${spec.call} needs a privilege function if and only if its privilege is 'depends'`,
    );
  const [group = '', command = ''] = spec.call.split('/');
  let schema: ZodType | undefined;
  return {
    ...spec,
    group,
    command,
    get publicParams() {
      return publicParamsOf(spec);
    },
    otherEnv: spec.otherEnv ?? (spec.isSocketOnly === true ? 'refuse' : undefined),
    isStream: spec.messages !== undefined,
    privilege: privilege === undefined ? 'none' : { of: privilege },
    // Built on first use, because the schemas of all commands take several megabytes.
    get params() {
      // Unknown names are rejected, so that a misspelled parameter is not silently ignored.
      return (schema ??= z.strictObject(shapeOf(spec, params)));
    },
    run: async (context, given) => await run(context, given as ParamsOf<Spec, More>),
  } as Operation;
}

const commonPublicParams = ['env', 'overrideEnv', 'seenPlan', 'change', 'draft'];

/** An argument that the shell completes from a list names an object or a choice. */
function publicParamsOf({
  positionals = [],
  flags = [],
  audited = [],
}: AnySpec): ReadonlySet<string> {
  // A flag such as --password-secret is easily given the password itself.
  const named = [...positionals, ...flags.filter(({ complete }) => complete !== 'secret')].filter(
    ({ kind, isName, choices, complete = 'file' }) =>
      kind === 'integer' ||
      kind === 'duration' ||
      isName ||
      choices !== undefined ||
      complete !== 'file',
  );
  return new Set([
    ...commonPublicParams,
    ...audited,
    ...named.map((one) => one.param ?? camelCase(one.name)),
  ]);
}

const envSchema = z
  .string()
  .max(63)
  .optional()
  .describe("Environment to use (default: this host's environment)");

/** Every command that can change what runs accepts the answers to the error UNTESTED_CHANGE. */
const overrideShape = {
  overrideTicket: z
    .string()
    .max(300)
    .optional()
    .describe('The ticket from the last UNTESTED_CHANGE error'),
  overrideEnv: z
    .string()
    .max(63)
    .optional()
    .describe("With the second ticket, the environment's name"),
};

function shapeOf(spec: AnySpec, more: Shape = {}): Shape {
  const { positionals = [], flags = [], withoutEnv, isMutation } = spec;
  const shape: Record<string, ZodType> = { ...(withoutEnv ? {} : { env: envSchema }), ...more };
  for (const one of [...positionals, ...flags]) {
    if (one.only === 'cli') continue;
    const name = one.param ?? camelCase(one.name);
    const schema = more[name] ?? schemaOf(one);
    shape[name] = 'summary' in one ? schema.describe(one.summary) : schema;
  }
  const mayEdit = (isMutation && !withoutEnv) || 'seenPlan' in shape || 'expect' in shape;
  return mayEdit ? { ...shape, ...overrideShape } : shape;
}

function schemaOf(arg: Flag | Positional): ZodType {
  const schema = valueSchema(arg);
  if (arg.default !== undefined) return schema.default(arg.default);
  if (arg.isOptional === true) return schema.optional();
  if (arg.kind === 'boolean') return schema.default(false);
  return 'summary' in arg && arg.isRequired !== true ? schema.optional() : schema;
}

function valueSchema(arg: Flag | Positional): ZodType {
  const { kind, min, max, countMin, countMax } = arg;
  if (kind === 'boolean') return z.boolean();
  if (kind === 'integer' || kind === 'duration') return limited(z.int(), min, max);
  const item = itemSchema(arg);
  if (kind === 'pairs' || kind === 'variables') return z.record(z.string(), item);
  const isList = kind === 'strings' || (!('summary' in arg) && (arg.isMany ?? arg.isRest) === true);
  return isList ? limited(z.array(item), countMin, countMax) : item;
}

function itemSchema({ choices, isName, pattern, min, max }: Flag | Positional): ZodType {
  if (choices !== undefined) return z.enum(choices);
  const text = limited(isName ? nameSchema : z.string(), min, max);
  return pattern === undefined ? text : text.regex(...pattern);
}

function limited<Schema extends { min(limit: number): Schema; max(limit: number): Schema }>(
  schema: Schema,
  min: number | undefined,
  max: number | undefined,
): Schema {
  const above = min === undefined ? schema : schema.min(min);
  return max === undefined ? above : above.max(max);
}
