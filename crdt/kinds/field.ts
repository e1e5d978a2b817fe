/**
 * Fields of configuration objects, each said once. The reader of files, the leaves of documents, `trellis export`, the check
 * of plans that peers send, the words of plans, and the reference of the file format all follow from it.
 */
import type { Privilege } from '../privileges/privilege.ts';
import type { FieldReader } from '../file/field-reader.ts';
import type { FileErrors, FileNode } from '../file/file-tree.ts';
import type { ObjectId } from '../ids.ts';
import type { LeafSet, Reading } from '../document/leaf-reading.ts';

/** Looks of a value in a file. */
export interface Shape {
  /** For people, with its limits: 'a whole number from 0 to 64'. */
  readonly type: string;
  readonly schema: Schema;
  /** Fields of its own. */
  readonly parts?: Described;
  /** True: a list, and `parts` are those of each item. */
  readonly isList?: true;
}

/** JSON Schema. */
export type Schema = Readonly<Record<string, unknown>>;

/** How values of one sort are written, kept and judged. `Said` is what somebody has set; `Value` has defaults for the rest. */
export interface Form<Value = unknown, Said = Value> extends Shape {
  /** From a file. Reports what is wrong, and gives nothing for it. `beside`: the other fields, for the few that name one. */
  read(node: FileNode, path: string, errors: FileErrors, beside: FieldReader): Said | undefined;
  /** To the leaf `at`, or to leaves below it. */
  store(leaves: LeafSet, at: string, said: Said): void;
  /** From leaves that anybody may have written. Undefined: they say nothing. */
  find(leaves: Reading, at: string): Value | undefined;
  /** As files have it. Undefined: it is left out. `of`: all that has the field. */
  print(value: Value, of: object): unknown;
  /** Of a plan that a peer sends. */
  fits(value: unknown): boolean;
  /** Pattern of the leaves that it has, from `at` on. */
  readonly leaves: string;
}

export interface Part<Value = unknown, Said = Value> {
  /** A sentence or two, for whoever writes a file. */
  readonly about: string;
  /** As in a file, in one line of YAML. */
  readonly example?: string;
  readonly form: Form<Value, Said>;
  readonly isRequired?: true;
  /** Applied when it is read, and never stored. */
  readonly default?: Value;
  /** Name in files. Null: commands set it, and no file. Absent: the name that it has here. */
  readonly inFile?: string | null;
  /** Name of its leaf, where that is another one. */
  readonly leaf?: string;
  /** Of the first release that knew it, see `levels.ts`. Absent: all know it. */
  readonly level?: number;
  /** People write passwords into it: the history does not show it. */
  readonly isFreeText?: true;
  readonly privilege: Privilege;
}

export type Parts = Readonly<Record<string, Part>>;

/** All that people are told of parts. */
export type Described = Readonly<Record<string, Omit<Part, 'form'> & { readonly form: Shape }>>;

export interface Field<Value = unknown, Said = Value> extends Part<Value, Said> {
  /** Short, for the reasons of plans: 'changed: number of instances'. */
  readonly title: string;
  /** Effect of a change on containers that run. Absent: it depends on what else the plan finds. */
  readonly change?: 'nothing' | 'restart';
}

export type Fields = Readonly<Record<string, Field>>;

/** The type of a property without `undefined`. */
type Given<Of, Key> = Key extends keyof Of ? Exclude<Of[Key], undefined> : never;

/** A part for each property, so that none is forgotten. */
export type PartsOf<Value, Said = Value> = {
  readonly [Key in keyof Value]-?: Part<Given<Value, Key>, Given<Said, Key>>;
};

/** Of every kind of object, and in no table. */
export interface Named {
  readonly id: ObjectId;
  readonly name: string;
  /** The file or command that made it, for `apply --prune`. */
  readonly source: string;
  /** Level that a host must know to use it, see `levels.ts`. Absent: every host does. */
  readonly needs?: number;
}

/** An object as somebody has set it; all that is absent has its default. */
export interface SaidObject {
  readonly name: string;
  readonly source?: string;
}

/** A kind of object, for code that treats all kinds alike. */
export interface AnyKind extends Omit<Kind, 'fields'> {
  readonly fields: Fields;
}

/** One kind of object. */
export interface Kind<
  Value extends Named = Named,
  Said extends SaidObject = SaidObject,
  Section extends string = string,
> {
  /** Where files, views and plans keep its objects. */
  readonly section: Section;
  /** Name of its section in files, where that is another one. */
  readonly inFile?: string;
  /** One sentence. */
  readonly about: string;
  /** In one file. */
  readonly countMax: number;
  /** In the order of files. */
  readonly fields: {
    readonly [Key in Exclude<keyof Value, keyof Named>]-?: Field<
      Given<Value, Key>,
      Given<Said, Key>
    >;
  };
  /** Written after the others, as always: the hash of an edit covers their order. */
  readonly storedLast?: readonly string[];
  /** Leaves that commands keep beside the fields, with their levels. */
  readonly notes?: Readonly<Record<string, { readonly level: number }>>;
  /** Fields that the format has and this release has not, with words for them. */
  readonly later?: Readonly<Record<string, string>>;
  /** Names of other formats, each with ours. */
  readonly otherNames?: Readonly<Record<string, string>>;
  /** Of the first release that knew the kind. Absent: all know it. */
  readonly level?: number;
  /** A name as people type it, in the form in which it is kept; `fault` completes 'its name …'. Absent: names are labels. */
  readName?(text: string): { readonly name: string } | { readonly fault: string };
  /** Fields of a file that do not go together. */
  check?(said: Partial<Said>, file: FieldReader): void;
  /** The same where edits met in one object: `leaves.refuse` makes it unusable. */
  judge?(object: Value, leaves: Reading): void;
}
