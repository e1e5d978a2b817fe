/**
 * Types for declaring the fields of configuration objects. One declaration drives file parsing, storage in the
 * replicated configuration, `trellis export`, validation of data from peers, change descriptions and the file format
 * reference.
 */
import type { Privilege } from '../privileges/privilege.ts';
import type { Reference, RefersTo } from '../privileges/references.ts';
import type { FieldReader } from '../file/field-reader.ts';
import type { FileErrors, FileNode } from '../file/file-tree.ts';
import type { ObjectId } from '../ids.ts';
import type { LeafSet, Reading } from '../document/leaf-reading.ts';

/** Describes how a value is written in a file. */
export interface Shape {
  /** A readable description of the type and its limits, such as 'a whole number from 0 to 64'. */
  readonly type: string;
  readonly schema: Schema;
  readonly parts?: Described;
  /** Set if the value is a list, in which case `parts` describes each item. */
  readonly isList?: true;
}

export type Schema = Readonly<Record<string, unknown>>;

/**
 * Defines how one type of value is parsed, stored and validated. `Spec` is the value as the user set it, and `Value`
 * has defaults filled in.
 */
export interface Form<Value = unknown, Spec = Value> extends Shape {
  /** Reads the value from a file, or reports an error and returns undefined. `beside` gives access to sibling fields. */
  read(node: FileNode, path: string, errors: FileErrors, beside: FieldReader): Spec | undefined;
  /** Stores the value in the replicated configuration, at the path `at` or in several fields below it. */
  store(leaves: LeafSet, at: string, spec: Spec): void;
  /** Reads and validates the value from an object's stored fields. Returns undefined if it is not set. */
  find(leaves: Reading, at: string): Value | undefined;
  /** Converts the value to file format, or returns undefined to omit it. `of` is the object that has the field. */
  print(value: Value, of: object): unknown;
  /** Whether a value of this field is valid. Used to check plans received from other hosts. */
  fits(value: unknown): boolean;
  /** A regular expression that matches the paths under which the value is stored, relative to the field's own path. */
  readonly leaves: string;
}

export interface Part<Value = unknown, Spec = Value> {
  /** One or two sentences for the file format reference. */
  readonly about: string;
  /** An example value, as one line of YAML. */
  readonly example?: string;
  readonly form: Form<Value, Spec>;
  readonly isRequired?: true;
  /** The default value. It is applied on reading and never stored. */
  readonly default?: Value;
  /** The field's name in files, if it differs from its key. Null if only commands can set the field. */
  readonly inFile?: string | null;
  /** The name under which the field is stored in the replicated configuration, if it differs from the property name. */
  readonly leaf?: string;
  /** The feature level of the first release that supported the field; see `levels.ts`. Omitted if all releases do. */
  readonly level?: number;
  /** Set if the value may contain passwords, so that the history hides it. */
  readonly isFreeText?: true;
  readonly privilege: Privilege;
  readonly refersTo: RefersTo;
}

export type Parts = Readonly<Record<string, Part>>;

/** The subset of field declarations that is needed for documentation. */
export type Described = Readonly<Record<string, Omit<Part, 'form'> & { readonly form: Shape }>>;

/**
 * What `trellis promote` does with a field.
 * - `travels`: every change of it is promoted.
 * - `initial`: it is copied only with a new object.
 * - `local`: the target must set it too, but to a value of its own.
 * - `stays`: it is never promoted. An object whose fields all stay is not promoted either.
 */
export type Promotion = 'travels' | 'initial' | 'local' | 'stays';

export interface Field<Value = unknown, Spec = Value> extends Part<Value, Spec> {
  /** A short name for the field, used to explain a planned change, as in 'changed: number of instances'. */
  readonly title: string;
  readonly promotion: Promotion | ((leaf: unknown) => Promotion);
  /** How changing the field affects running containers. If omitted, the planner decides. */
  readonly change?: 'nothing' | 'restart';
  /** Set if hosts act on the field even while no service uses the object, so that it needs a plan. */
  readonly hasOwnEffect?: true;
}

export type Fields = Readonly<Record<string, Field>>;

/** The type of a property without `undefined`. */
type Given<Of, Key> = Key extends keyof Of ? Exclude<Of[Key], undefined> : never;

/** Requires a declaration for every property of a type, so that none is forgotten. */
export type PartsOf<Value, Spec = Value> = {
  readonly [Key in keyof Value]-?: Part<Given<Value, Key>, Given<Spec, Key>>;
};

/** The fields that every kind of object has. They are not listed in the field tables. */
export interface Named {
  readonly id: ObjectId;
  readonly name: string;
  /** The file or command that created the object, used by `apply --prune`. */
  readonly source: string;
  /** The feature level that a host needs to use the object; see `levels.ts`. Omitted if every host can. */
  readonly needs?: number;
}

/** An object as the user defined it. Omitted fields have their defaults. */
export interface ObjectSpec {
  readonly name: string;
  readonly source?: string;
}

/** An object kind without its specific types, for code that handles all kinds alike. */
export interface AnyKind extends Omit<Kind, 'fields'> {
  readonly fields: Fields;
}

/** Declares one kind of configuration object, such as services or storage. */
export interface Kind<
  Value extends Named = Named,
  Spec extends ObjectSpec = ObjectSpec,
  Section extends string = string,
> {
  /** The property under which files, views and plans list objects of this kind. */
  readonly section: Section;
  /** Set if a plan names all objects with the same new privilege in one sentence. Its verb must suit a plural. */
  readonly groupsPrivileges?: true;
  /** Set if any operator may remove the privileges of such an object, or the whole object. */
  readonly isRemovalHarmless?: true;
  /** The section name in files, if it differs from `section`. */
  readonly inFile?: string;
  /** One sentence for the file format reference. */
  readonly about: string;
  /** The maximum number of these objects in one file. */
  readonly countMax: number;
  /** The kind's fields, in the order in which files list them. */
  readonly fields: {
    readonly [Key in Exclude<keyof Value, keyof Named>]-?: Field<
      Given<Value, Key>,
      Given<Spec, Key>
    >;
  };
  /**
   * Fields that are written after all others when an object is stored. The write order must not change, because the
   * hash of a configuration change depends on it.
   */
  readonly storedLast?: readonly string[];
  /**
   * Additional values that commands store with an object and that files cannot set, each with the feature level that
   * introduced it.
   */
  readonly notes?: Readonly<Record<string, { readonly level: number }>>;
  /** Fields that are part of the format but not supported by this release, with a description for the error. */
  readonly later?: Readonly<Record<string, string>>;
  /** Maps field names from other formats to the Trellis equivalent. */
  readonly otherNames?: Readonly<Record<string, string>>;
  /** The feature level of the first release that supported this kind. Omitted if all releases do. */
  readonly level?: number;
  /**
   * Normalizes an object name to its stored form, or returns an error such as 'must be …'. If omitted, names must be
   * DNS labels.
   */
  readName?(text: string): { readonly name: string } | { readonly fault: string };
  /** Declares the resource that an object's name takes. Only the kinds that a project can own need it. */
  nameRefersTo?(this: void, name: string): readonly Reference[];
  /** Reports fields in a file that contradict each other. */
  check?(spec: Partial<Spec>, file: FieldReader): void;
  /** Checks an object for contradictions after concurrent edits were merged. Call `leaves.refuse` to mark it unusable. */
  judge?(object: Value, leaves: Reading): void;
}
