/** The shape of one setting of a container: its words, its kind of value, and which values are good. */
import type { Privilege } from '../../privileges/privilege.ts';

/** Kinds of values a setting may hold. `pairs` is a map of texts, `lists` one of lists. */
export interface SettingValues {
  text: string;
  texts: readonly string[];
  flag: boolean;
  count: number;
  bytes: number;
  pairs: Readonly<Record<string, string>>;
  lists: Readonly<Record<string, readonly string[]>>;
}

export interface Setting {
  /** Short, for the reasons of plans: 'changed: entry point'. */
  readonly title: string;
  /** One sentence or two, for whoever writes a file. */
  readonly about: string;
  /** As in a file, in one line of YAML. */
  readonly example: string;
  readonly as: keyof SettingValues;
  /** Every text must pass. */
  readonly isText?: (text: string) => boolean;
  /** Every key of a map must pass. */
  readonly isKey?: (key: string) => boolean;
  /** Completes '… must be'. */
  readonly words?: string;
  readonly max?: number;
  /** Of the first release that knew it, see `levels.ts`. */
  readonly level: number;
  /** People write passwords into it: the history does not show it. */
  readonly isFreeText?: true;
  readonly privilege: Privilege;
  /** Effect of a change on containers that run. Absent: they are made anew. */
  readonly change?: 'nothing';
}

export const like =
  (pattern: RegExp) =>
  (text: string): boolean =>
    pattern.test(text);

export const isPath = like(/^\/[^\0\n]*$/);
export const isMountPoint = like(/^\/[^\0\n:]*$/);
export const isHostName = like(/^[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?$/);
/** IPv4, or IPv6 as far as that can be told by its characters. */
export const isAddress = like(/^(\d{1,3}(\.\d{1,3}){3}|[0-9a-fA-F:]*:[0-9a-fA-F:.]+)$/);
export const isName = like(/^[a-z0-9]([a-z0-9.-]{0,100}[a-z0-9])?$/);
